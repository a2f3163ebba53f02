# SPDX-License-Identifier: GPL-2.0-or-later
"""How much a client may ask of mgmtd, and the rate limiter."""

from __future__ import annotations

from collections import OrderedDict

MAX_BODY_BYTES = 4 * 1024 * 1024
"""For the routes of an admin, which take configurations."""
MAX_SMALL_BODY_BYTES = 64 * 1024
MAX_HEADER_BYTES = 32 * 1024
HEADER_TIMEOUT_S = 10
"""From the start of a connection or the end of a response, including the TLS handshake."""
BODY_TIMEOUT_S = 20
MAX_CONNECTIONS = 256

REQUESTS_PER_SECOND = 50
"""For each token. Requests without a token count for their address."""
REQUEST_BURST = 200
FAILED_LOGINS_PER_SECOND = 1
FAILED_LOGIN_BURST = 60
MAX_RATED_CLIENTS = 4096

MAX_STREAMS = 64
MAX_STREAMS_PER_TOKEN = 32
MAX_SESSIONS_PER_TOKEN = 32
SESSION_LIFETIME_S = 12 * 3600


class RateLimiter:
    """A leaky bucket for each client. The one that was seen longest ago is forgotten first."""

    def __init__(self, per_second: float, burst: int) -> None:
        self._per_second = per_second
        self._burst = burst
        self._buckets: OrderedDict[str, tuple[float, float]] = OrderedDict()
        """The level of each bucket, and when it had it."""

    def admits(self, client: str, now: float) -> bool:
        """Count a request and return True, or return False if the client is over its rate."""
        level, then = self._buckets.pop(client, (0.0, now))
        level = max(0.0, level - (now - then) * self._per_second)
        fits = level + 1 <= self._burst
        self._buckets[client] = (level + fits, now)
        if len(self._buckets) > MAX_RATED_CLIENTS:
            self._buckets.popitem(last=False)
        return fits
