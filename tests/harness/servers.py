"""An API server on loopback that gives the answers of its ``script``, and then shows who asks."""

import base64
import json
import ssl
import threading
import time
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

from kchaos.harness.clients.kubeconfig import Access, Entry
from kchaos.harness.clients.kubeconfig_client import Client


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.paths.append(self.path)
        status, body, *headers = (self.server.script or [(200, {"shown": self.headers["Authorization"]})]).pop(0)
        self.wfile.write("\r\n".join([f"HTTP/1.0 {status} X", *headers, "", json.dumps(body)]).encode())

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.do_GET()


class Server(HTTPServer):
    def finish_request(self, request, client_address):
        with suppress(OSError), self.tls.wrap_socket(request, server_side=True) as secure:  # some do not trust it
            super().finish_request(secure, client_address)


def tls_of(authority, folder):
    pair = authority.issue("api", now_s=time.time(), usages=["server auth"], hosts=["api", "127.0.0.1"])
    (folder / "server.pem").write_text("".join(pair.pem), encoding="ascii")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(folder / "server.pem")
    return tls


@contextmanager
def serving(server):
    thread = threading.Thread(target=server.serve_forever, args=(0.01,))
    thread.start()
    try:
        yield
    finally:
        server.shutdown()
        thread.join()


@contextmanager
def api_server(authority, folder):
    with Server(("127.0.0.1", 0), Handler) as server, serving(server):
        server.tls, server.script, server.paths = tls_of(authority, folder), [], []
        server.cluster = {
            "server": f"https://127.0.0.1:{server.server_port}",
            "tls-server-name": "api",
            "certificate-authority-data": base64.b64encode(authority.pem[0].encode()).decode(),
        }
        yield server


def client_of(cluster, user=None):
    return Client(Access(*(Entry("a", fields, Path("config")) for fields in ({}, cluster, user or {}))))
