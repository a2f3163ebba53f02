# SPDX-License-Identifier: GPL-2.0-or-later
"""mgmtd's copy of the cluster's tokens, read from shared memory so that it needs no living cib.

While the node is stopped there is no CIB, and the last copy stays in effect. It also outlasts the first CIB after a
power loss. That one is from the node's disk, and lacks a token's creation or revocation if the disk does not yet mark
it as committed.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import AsyncIterator, Callable
from concurrent.futures import ThreadPoolExecutor

from ha.cib.io.read_once import newest_xml
from ha.cib.io.reader import CibReader
from ha.client.tokens import Token, matching_hash, stored_tokens
from ha.mgmtd.errors import ApiError
from ha.root import Root

FIRST_GENERATION = 1
REFRESH_S = 1.0
REREAD_S = 5.0
"""A node that starts again may reach the same generation with another CIB."""


class KnownTokens:
    def __init__(self, root: Callable[[], Root]) -> None:
        self._root = root
        self._tokens: dict[str, Token] | None = None
        self._problem = "the cluster does not run on this node"
        self._lock = asyncio.Lock()
        self._thread = ThreadPoolExecutor(1, "tokens")
        self._generation: tuple[Root, int] | None = None
        self._read_at = 0.0
        self._tickets = b""

    @contextlib.asynccontextmanager
    async def running(self, _app: object) -> AsyncIterator[None]:
        """Refresh without requests too, so that the copy is recent when the node stops."""
        follower = asyncio.create_task(self._keep_refreshing())
        try:
            yield
        finally:
            follower.cancel()
            self._thread.shutdown(wait=False)

    async def _keep_refreshing(self) -> None:
        while True:
            await self.refresh()
            await asyncio.sleep(REFRESH_S)

    async def refresh(self) -> None:
        """Include every change that this node had committed at the time of the call."""
        asked_at = time.monotonic()
        async with self._lock:
            if self._read_at > asked_at:
                return
            root, began_at = self._root(), time.monotonic()
            try:
                with contextlib.closing(CibReader(root)) as reader:
                    generation = (root, reader.generation())
                if generation[1] <= FIRST_GENERATION and self._tokens is not None:
                    return
                if generation != self._generation or began_at - self._read_at > REREAD_S:
                    await asyncio.get_running_loop().run_in_executor(self._thread, self._read, root)
                    self._generation, self._read_at = generation, began_at
            except OSError as error:
                self._problem = str(error)

    def _read(self, root: Root) -> None:
        cib = newest_xml(root)
        if cib is None:
            return
        tickets = cib[cib.find(b"<tickets") : cib.rfind(b"</tickets>") + 1]  # most changes need no parsing
        if self._tokens is None or tickets != self._tickets:
            self._tokens, self._tickets = stored_tokens(cib), tickets

    def hash_for(self, secret: str) -> str | None:
        """Return the stored hash of a secret, or None. Raises ApiError if the tokens have never been read."""
        if self._tokens is None:
            raise ApiError(503, "unavailable", f"cannot check the token: {self._problem}")
        return matching_hash(secret, self._tokens)

    def valid(self, token_hash: str) -> Token | None:
        """Return the token unless it is revoked or expired."""
        token = (self._tokens or {}).get(token_hash)
        return None if token is None or token.is_expired(time.time()) else token
