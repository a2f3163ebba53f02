# SPDX-License-Identifier: GPL-2.0-or-later
"""A webhook, a mail server and a sendmail that record the alerts that they receive."""

from __future__ import annotations

import contextlib
import email
import email.policy
import http.server
import json
import socketserver
import threading
from collections.abc import Iterator
from pathlib import Path


class Receiver(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self, host: str, handler: type[socketserver.BaseRequestHandler]) -> None:
        super().__init__((host, 0), handler)
        self.port = self.server_address[1]
        self.url = f"http://{host}:{self.port}"
        self.messages: list = []
        self.requests: list = []
        """The path and the headers of each request to a webhook."""
        self.refusals: list[int] = []
        """A webhook answers its next requests with these codes."""
        self.retry_after = ""


class Webhook(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        message = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.requests.append((self.path, self.headers))
        code = self.server.refusals.pop(0) if self.server.refusals else 204
        if code == 204:
            self.server.messages.append(message)
        self.send_response_only(code, f"for {self.path}")
        self.send_header("Location", self.path)
        if self.server.retry_after:
            self.send_header("Retry-After", self.server.retry_after)
        self.end_headers()


class Hanging(socketserver.StreamRequestHandler):
    """Never answers. `requests` has the connections that are open."""

    def handle(self) -> None:
        self.server.requests.append(self)
        self.rfile.read()
        self.server.requests.remove(self)


class Smtp(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        self.wfile.write(b"220 sink\r\n")
        for line in self.rfile:
            if line.startswith(b"DATA"):
                self.wfile.write(b"354 go on\r\n")
                data = b"".join(iter(lambda: self.rfile.readline() or b".\r\n", b".\r\n"))
                self.server.messages.append(parsed_mail(data))
            self.wfile.write(b"221 bye\r\n" if line.startswith(b"QUIT") else b"250 ok\r\n")


@contextlib.contextmanager
def receiving(handler: type[socketserver.BaseRequestHandler], host: str = "127.0.0.1") -> Iterator[Receiver]:
    with Receiver(host, handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,)).start()
        try:
            yield server
        finally:
            server.shutdown()


def parsed_mail(data: bytes) -> email.message.EmailMessage:
    return email.message_from_string(data.decode(), policy=email.policy.default)


def install_sendmail(folder: Path, script: str = 'echo "$@" >"$0.arguments"; cat >"$0.mail"') -> str:
    """Write a sendmail into the folder, and return a PATH that finds it."""
    (folder / "sendmail").write_text(f"#!/bin/sh\nPATH=/usr/bin:/bin\n{script}\n")
    (folder / "sendmail").chmod(0o755)
    return str(folder)
