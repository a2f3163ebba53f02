# SPDX-License-Identifier: GPL-2.0-or-later
"""Proof that this node's view was still current at a given time (`ha.ccm.msg.ViewProof`), from corosync's echoes.

corosync delivers everything in one order. So if a message has come back and the view is not in doubt, no ring or view
without this node existed when it was sent. One echo is not enough: a corosync that was paused may still have an old
token, with which it delivers to itself once.
"""

from __future__ import annotations

from ha.ccm.msg import ViewProof
from ha.corosync.core.membership.context import Context
from ha.corosync.core.membership.doubt import Echoes
from ha.corosync.core.membership.views import Views
from ha.lib.machine import Instant, Local


class ViewProver:
    def __init__(self, context: Context, views: Views) -> None:
        self._context, self._views = context, views
        self._wanted: dict[Local, Instant] = {}
        """The workers that wait, each with the earliest time that its proof may have."""

    def on_request(self, worker: Local, since: Instant) -> None:
        self._wanted[worker] = min(since, self._context.now)

    def on_worker_lost(self, worker: Local) -> None:
        self._wanted.pop(worker, None)

    def advance(self, echoes: Echoes | None) -> None:
        """Send each waiting worker its proof, or send an echo for it. `echoes` is None if corosync is gone or hung."""
        view = self._views.announced
        if not self._wanted or view is None or self._views.is_in_doubt:
            return
        if len(view.members) == 1 and not view.quorate:
            since: Instant | None = self._context.now
        else:
            since = None if echoes is None else echoes.proven_at
        for worker, wanted in list(self._wanted.items()):
            if since is not None and wanted <= since:
                del self._wanted[worker]
                self._context.send(worker, ViewProof(view=view.id, quorate=view.quorate, since=since))
        if self._wanted and echoes is not None:
            echoes.hurry()
