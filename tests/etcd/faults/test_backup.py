"""A backup is whole or refused, whatever the member sends."""

import base64
import hashlib
import json
import threading
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, HTTPServer
from itertools import chain, repeat

import pytest

from kchaos.etcd.client.gateway import NotNow
from kchaos.etcd.client.maintenance import backup

PART, EMPTY = {"result": {"remaining_bytes": "9", "blob": "ZGI="}}, {"result": {"remaining_bytes": "9"}}


@contextmanager
def member(messages, end=b"0\r\n\r\n"):
    class Gateway(BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            with suppress(ConnectionError):
                self.wfile.write(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
                for line in (json.dumps(one).encode() + b"\n" for one in messages):
                    self.wfile.write(b"%x\r\n%s\r\n" % (len(line), line))
                self.wfile.write(end)

    with HTTPServer(("127.0.0.1", 0), Gateway) as server:
        thread = threading.Thread(target=server.handle_request)
        thread.start()
        try:
            yield f"127.0.0.1:{server.server_port}"
        finally:
            thread.join()


def test_the_parts_are_joined():
    checksum = hashlib.sha256(b"dbdb").digest()
    with member([PART, PART, {"result": {"blob": base64.b64encode(checksum).decode()}}]) as endpoint:
        assert backup(endpoint) == b"dbdb" + checksum


@pytest.mark.parametrize("messages", [[], [PART, {"error": {"message": "stopped"}}]], ids=["nothing", "an error"])
def test_a_stream_that_does_not_end_with_its_checksum_is_refused(messages):
    with member(messages) as endpoint, pytest.raises(NotNow, match="broke off"):
        backup(endpoint)


def test_a_connection_that_ends_between_two_parts_is_refused():
    with member([PART], end=b"") as endpoint, pytest.raises(NotNow, match="broke off"):
        backup(endpoint)


def test_empty_parts_are_not_read_to_their_end():
    """etcd 3.6.4 sends them for ever if a defragmentation has replaced its file with a shorter one."""
    empty = repeat(EMPTY, 1_000_000)
    with member(chain([PART], empty)) as endpoint, pytest.raises(NotNow, match="broke off"):
        backup(endpoint)
    assert next(empty, None) == EMPTY
