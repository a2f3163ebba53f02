# SPDX-License-Identifier: GPL-2.0-or-later
"""The program for one attempt of an HTTP or TCP check: `network_check.py http|tcp TIMEOUT_MS [HOST [STATUS...]]`.

It reads the URL or HOST:PORT from standard input, because a command line would show credentials to every user. It exits
with 0, or prints the reason and exits with 1. At the timeout SIGALRM ends it, even during name resolution.

It runs at every monitor, so it imports only what it needs of the standard library, and nothing of this package.
"""

from __future__ import annotations

import signal
import socket
import sys
from urllib.parse import SplitResult, quote, unquote_to_bytes, urlsplit

MAX_BODY_BYTES = 65_536
_URL_PUNCTUATION = "!$%&'()*+,/:;=?@[]"


def _start_timer(timeout_ms: int) -> None:
    signal.signal(signal.SIGALRM, signal.SIG_DFL)
    signal.setitimer(signal.ITIMER_REAL, timeout_ms / 1000)


def _connect(address: SplitResult, timeout_ms: int) -> str:
    _start_timer(timeout_ms)
    socket.create_connection((address.hostname, address.port or 0)).close()
    return ""


def _fetch(url: SplitResult, timeout_ms: int, host: str = "", *statuses: str) -> str:
    """Send a GET request, and return what is wrong with the answer, or "". Raises OSError.

    `host` replaces the URL's host in the request and in TLS, but not as the address.
    """
    import base64
    import http.client
    import ssl

    class FinalAnswer(http.client.HTTPResponse):
        def begin(self) -> None:
            """Skip interim answers, such as 103 Early Hints. The base class skips only 100 Continue."""
            super().begin()
            while self.status < 200:
                self.headers = None  # type: ignore[assignment]
                super().begin()

    address, context = url.hostname or "", None
    if url.scheme == "https":
        # No certificate names 127.0.0.1, and an expired one would stop the service on every node.
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        connection: http.client.HTTPConnection = http.client.HTTPSConnection(address, url.port or 443, context=context)
    else:
        connection = http.client.HTTPConnection(address, url.port or 80)
    connection.response_class = FinalAnswer
    headers = {"User-Agent": "heartbeat-check", "Accept": "*/*", "Connection": "close"}
    if host:
        headers["Host"] = host
    if url.username is not None:
        account = unquote_to_bytes(f"{url.username}:{url.password or ''}")
        headers["Authorization"] = f"Basic {base64.b64encode(account).decode()}"
    path = (url.path or "/") + (f"?{url.query}" if url.query else "")
    _start_timer(timeout_ms)  # after the imports, which are slow on a busy node
    try:
        if host and context:
            plain = socket.create_connection((address, connection.port))
            connection.sock = context.wrap_socket(plain, server_hostname=host.partition(":")[0].rstrip("."))
        connection.request("GET", quote(path, _URL_PUNCTUATION), headers=headers)
        answer = connection.getresponse()
        if statuses and str(answer.status) not in statuses:
            return f"HTTP status {answer.status}, expected {' or '.join(statuses)}"
        if not statuses and answer.status >= 400:
            return f"HTTP status {answer.status}"
        answer.read(MAX_BODY_BYTES)
    except http.client.RemoteDisconnected:
        return "the server closed the connection without an answer"
    except http.client.HTTPException as error:
        return f"invalid HTTP answer ({type(error).__name__})"  # its text could repeat the request's credentials
    return ""


def main() -> int:
    kind, timeout_ms, target = sys.argv[1], int(sys.argv[2]), sys.stdin.buffer.read().decode()
    try:
        if kind == "http":
            failure = _fetch(urlsplit(target), timeout_ms, *sys.argv[3:])
        else:
            failure = _connect(urlsplit(f"//{target}"), timeout_ms)
    except OSError as error:
        failure = error.strerror or str(error)
    except UnicodeError:
        failure = "invalid host name"
    signal.setitimer(signal.ITIMER_REAL, 0)
    sys.stdout.write(failure)
    return 1 if failure else 0


if __name__ == "__main__":
    sys.exit(main())
