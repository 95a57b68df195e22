"""A webhook server on loopback, whose answers a test decides, and the configurations that name it."""

import base64
import json
import ssl
import threading
import time
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from kchaos.pki.authority import Authority

NAMES = ("127.0.0.1", "localhost", "guard.default.svc")


def encoded(text):
    return base64.b64encode(text.encode()).decode()


def patch(*operations):
    """Return the response with a JSON patch."""
    return {"patchType": "JSONPatch", "patch": encoded(json.dumps(operations))}


def add(path, value):
    return {"op": "add", "path": path, "value": value}


def http(code, body, content_type="application/json", more=""):
    return (
        f"HTTP/1.1 {code} X\r\nContent-Type: {content_type}\r\nContent-Length: {len(body)}\r\n{more}\r\n{body}".encode()
    )


class _Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        name = self.path.partition("?")[0].strip("/")
        self.server.seen.append((name, self.path, review))
        answer = self.server.answers[name]
        answer = answer(review["request"]) if callable(answer) else answer
        if isinstance(answer, dict):
            usual = {"allowed": True} if review["kind"] == "AdmissionReview" else {"result": {"status": "Success"}}
            response = {"uid": review["request"]["uid"], **usual, **answer}
            whole = {"apiVersion": review["apiVersion"], "kind": review["kind"], "response": response}
            answer = http(200, json.dumps(whole), more="Connection: close\r\n")
        for piece in [answer] if isinstance(answer, bytes) else answer:
            self.wfile.write(piece)


class Server(ThreadingHTTPServer):
    """An answer is the members of a response, or raw bytes, or pieces of them; or a function of the request to one."""

    request_queue_size = 256

    def __init__(self, folder, names=NAMES, age_s=0):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.port, self.answers, self.seen, self.ending = self.server_address[1], {}, [], threading.Event()
        authority = Authority.new("webhooks", time.time() - age_s)
        pair = authority.issue("hook", now_s=time.time() - age_s, usages=["server auth"], hosts=names)
        self.ca_pem, self.pem = authority.pem[0], folder / f"{self.port}.pem"
        self.pem.write_text("".join(pair.pem), encoding="utf-8")
        self._context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._context.load_cert_chain(self.pem)

    def finish_request(self, request, client_address):
        with suppress(OSError), self._context.wrap_socket(request, server_side=True) as secure:  # callers hang up
            super().finish_request(secure, client_address)

    def hang(self, _request):
        self.ending.wait()
        return b""

    def trickle(self, _request):
        yield b"HTTP/1.1 200 OK\r\nContent-Length: 100000\r\n\r\n"
        while not self.ending.wait(0.1):
            yield b" "

    def asked(self, name):
        """Return the requests that a webhook has got."""
        return [review["request"] for path, _, review in self.seen if path == name]

    def client_config(self, name, answer):
        self.answers[name] = answer
        return {"url": f"https://127.0.0.1:{self.port}/{name}", "caBundle": encoded(self.ca_pem)}

    def hook(self, name, answer, resources="configmaps", operations="*", versions="*", **more):
        rule = {
            "apiGroups": ["*"],
            "apiVersions": [versions],
            "operations": [operations],
            "resources": resources.split(),
        }
        return {
            "name": f"{name}.example.com",
            "clientConfig": self.client_config(name, answer),
            "rules": [rule],
            "sideEffects": "None",
            "admissionReviewVersions": ["v1"],
            **more,
        }

    def by_service(self, hook, name="guard"):
        path = "/" + hook["name"].partition(".")[0]
        service = {"namespace": "default", "name": name, "port": self.port, "path": path}
        return {**hook, "clientConfig": {"service": service, "caBundle": encoded(self.ca_pem)}}


@contextmanager
def serving(folder, **options):
    with Server(folder, **options) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.02,))
        thread.start()
        try:
            yield server
        finally:
            server.ending.set()
            server.shutdown()
            thread.join()
