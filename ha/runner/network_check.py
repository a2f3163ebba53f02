# SPDX-License-Identifier: GPL-2.0-or-later
"""The program for one attempt of an HTTP or TCP check: `network_check.py http|tcp TIMEOUT_MS`.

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


def _fetch(url: SplitResult, timeout_ms: int) -> str:
    """Send a GET request, and return what is wrong with the answer, or "". Raises OSError."""
    import base64
    import http.client
    import ssl

    host = url.hostname or ""
    if url.scheme == "https":
        # No certificate names 127.0.0.1, and an expired one would stop the service on every node.
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        connection: http.client.HTTPConnection = http.client.HTTPSConnection(host, url.port or 443, context=context)
    else:
        connection = http.client.HTTPConnection(host, url.port or 80)
    headers = {"User-Agent": "heartbeat-check", "Accept": "*/*", "Connection": "close"}
    if url.username is not None:
        account = unquote_to_bytes(f"{url.username}:{url.password or ''}")
        headers["Authorization"] = f"Basic {base64.b64encode(account).decode()}"
    path = (url.path or "/") + (f"?{url.query}" if url.query else "")
    _start_timer(timeout_ms)  # after the imports, which are slow on a busy node
    try:
        connection.request("GET", quote(path, _URL_PUNCTUATION), headers=headers)
        answer = connection.getresponse()
        if not 200 <= answer.status < 400:
            return f"HTTP status {answer.status}"
        answer.read(MAX_BODY_BYTES)
    except http.client.RemoteDisconnected:
        return "the server closed the connection without an answer"
    except http.client.HTTPException as error:
        return f"invalid HTTP answer ({type(error).__name__})"  # its text could repeat the request's credentials
    return ""


def main() -> int:
    kind, timeout_ms, target = sys.argv[1], int(sys.argv[2]), sys.stdin.buffer.read().decode()
    attempt, url = (_fetch, target) if kind == "http" else (_connect, f"//{target}")
    try:
        failure = attempt(urlsplit(url), timeout_ms)
    except OSError as error:
        failure = error.strerror or str(error)
    except UnicodeError:
        failure = "invalid host name"
    signal.setitimer(signal.ITIMER_REAL, 0)
    sys.stdout.write(failure)
    return 1 if failure else 0


if __name__ == "__main__":
    sys.exit(main())
