# SPDX-License-Identifier: GPL-2.0-or-later
"""One attempt of an HTTP or TCP check. lrmd's runners call `attempt` as their built-in function.

The file is also a program, which a running lrmd of release 0.4.0 or earlier starts until its node is reloaded:

    python -I -S network_check.py http|tcp TIMEOUT_MS [HOST [STATUS...]]

So it must stay at this path, and import nothing but the standard library. The program reads the URL or HOST:PORT from
standard input. It exits with 0, or prints the reason and exits with 1. At the timeout SIGALRM ends it.
"""

from __future__ import annotations

import base64
import errno
import http.client
import signal
import socket
import ssl
import sys
from urllib.parse import SplitResult, quote, unquote_to_bytes, urlsplit

MAX_BODY_BYTES = 65_536
SHORTAGES = frozenset({errno.EAGAIN, errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM})
"""The errors which mean that the caller is short of processes, descriptors or memory."""
_URL_PUNCTUATION = "!$%&'()*+,/:;=?@[]"


class _FinalAnswer(http.client.HTTPResponse):
    def begin(self) -> None:
        """Skip interim answers, such as 103 Early Hints. The base class skips only 100 Continue."""
        super().begin()
        while self.status < 200:
            self.headers = None  # type: ignore[assignment]
            super().begin()


def attempt(target: str, kind: str, host: str = "", *statuses: str) -> str:
    """Return why the check of a URL or of HOST:PORT fails, or "" if it passes. Raises OSError for one of SHORTAGES.

    There is no time limit. Nothing is kept for the next attempt: no connection, resolved address or TLS session.
    """
    try:
        if kind == "http":
            return _fetch(urlsplit(target), host, statuses)
        address = urlsplit(f"//{target}")
        socket.create_connection((address.hostname, address.port or 0)).close()
    except OSError as error:
        if error.errno in SHORTAGES and not isinstance(error, ssl.SSLError):  # TLS has its own numbers
            raise
        return error.strerror or str(error)
    except UnicodeError:
        return "invalid host name"
    return ""


def _fetch(url: SplitResult, host: str, statuses: tuple[str, ...]) -> str:
    """Send a GET request, and return what is wrong with the answer, or "". Raises OSError or UnicodeError.

    `host` replaces the URL's host in the request and in TLS, but not as the address.
    """
    address, context = url.hostname or "", None
    if url.scheme == "https":
        # No certificate names 127.0.0.1, and an expired one would stop the service on every node.
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        connection: http.client.HTTPConnection = http.client.HTTPSConnection(address, url.port or 443, context=context)
    else:
        connection = http.client.HTTPConnection(address, url.port or 80)
    connection.response_class = _FinalAnswer
    headers = {"User-Agent": "heartbeat-check", "Accept": "*/*", "Connection": "close"}
    if host:
        headers["Host"] = host
    if url.username is not None:
        account = unquote_to_bytes(f"{url.username}:{url.password or ''}")
        headers["Authorization"] = f"Basic {base64.b64encode(account).decode()}"
    path = (url.path or "/") + (f"?{url.query}" if url.query else "")
    try:
        if host and context:
            connection.sock = socket.create_connection((address, connection.port))
            connection.sock = context.wrap_socket(connection.sock, server_hostname=host.partition(":")[0].rstrip("."))
        connection.request("GET", quote(path, _URL_PUNCTUATION), headers=headers)
        return _judge_answer(connection, statuses)
    finally:
        connection.close()


def _judge_answer(connection: http.client.HTTPConnection, statuses: tuple[str, ...]) -> str:
    """Read the answer, and return what is wrong with it, or "". Raises OSError."""
    try:
        with connection.getresponse() as answer:
            if statuses and str(answer.status) not in statuses:
                return f"HTTP status {answer.status}, expected {' or '.join(statuses)}"
            if not statuses and answer.status >= 400:
                return f"HTTP status {answer.status}"
            answer.readinto(bytearray(MAX_BODY_BYTES))  # `read` has no limit if the size of a chunk is negative
    except http.client.RemoteDisconnected:
        return "the server closed the connection without an answer"
    except http.client.HTTPException as error:
        return f"invalid HTTP answer ({type(error).__name__})"  # its text could repeat the request's credentials
    return ""


def main() -> int:
    kind, timeout_ms, target = sys.argv[1], int(sys.argv[2]), sys.stdin.buffer.read().decode()
    signal.signal(signal.SIGALRM, signal.SIG_DFL)
    signal.setitimer(signal.ITIMER_REAL, timeout_ms / 1000)
    failure = attempt(target, kind, *sys.argv[3:])
    signal.setitimer(signal.ITIMER_REAL, 0)
    sys.stdout.write(failure)
    return 1 if failure else 0


if __name__ == "__main__":
    sys.exit(main())
