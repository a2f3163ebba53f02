# SPDX-License-Identifier: GPL-2.0-or-later
"""Keeps the stored forecast current. toolsd calls `refresh` on the DC, in a process of low priority."""

from __future__ import annotations

import gc
import hashlib
import time
from functools import partial

from msgspec.structs import replace

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.forecast import stored
from ha.client.forecast.digest import digest_of, digest_of_starts, is_at_rest, needs_forecast
from ha.client.forecast.record import FailingStart
from ha.client.forecast.settings import live_settings
from ha.client.source.cib import read_cib
from ha.client.source.optional import fencing_status
from ha.client.source.waits import dc_state
from ha.client.status.failing_starts import failing_starts, read_evidence
from ha.ipc.client import NotConnected
from ha.pe.io.collector import paused_collector
from ha.pe.model.cluster import Cluster
from ha.pe.model.document import CibError
from ha.pe.view import view_of
from ha.root import Root

RETRY_S = 5
INTERVAL_S = 300
"""The results of fence device tests and the node's files change while the CIB does not."""
FAILING_START_INTERVAL_S = 30
"""The end of a drill's finding changes no CIB either, and the status of a large cluster is incomplete until then."""


class _Busy(Exception):
    """The DC has work to do, which a rehearsal must not compete with."""


def refresh(root: Root) -> int:
    """Rehearse the loss of each node if that is due, and return the seconds until the next call. Raises ClientError."""
    with (
        ClientError.wrapping(CibError, Exit.DATA_ERROR, "the CIB cannot be rehearsed: "),
        ClientError.wrapping(NotConnected, Exit.NOT_CONNECTED),
    ):
        cluster = view_of(read_cib(root, "ha"), int(time.time()))
        if not (needs_forecast(cluster) and is_at_rest(cluster)):
            return INTERVAL_S  # only a change of the CIB ends that
        failing = failing_starts(cluster, read_evidence(root))
        try:
            expires_at_s = _current_forecast(root, cluster, failing).expires_at_s
        except _Busy:
            return RETRY_S
    interval_s = FAILING_START_INTERVAL_S if failing else INTERVAL_S
    return interval_s if expires_at_s is None else max(1, min(interval_s, expires_at_s - int(time.time())))


def _current_forecast(root: Root, cluster: Cluster, failing: tuple[FailingStart, ...]) -> stored.Forecast:
    """Return the stored forecast, after replacing it if it does not fit."""
    fencing = fencing_status(root)
    digest, settings = digest_of(cluster, fencing), live_settings(root, cluster)
    settings_digest = hashlib.sha256(repr(settings).encode()).hexdigest()[:16]
    earlier = stored.load(root)
    has_same_settings = earlier is not None and earlier.settings_digest == settings_digest
    if earlier is not None and has_same_settings and earlier.fits(digest, cluster.now, digest_of_starts(failing)):
        return earlier
    from ha.client.forecast.making import make_forecast  # most calls end above

    settings = replace(settings, fencing=fencing, failing_starts=failing)
    with paused_collector():
        made = make_forecast(cluster, settings, digest, partial(_between_losses, root))
    stored.store(root, replace(made, settings_digest=settings_digest))
    return made


def _between_losses(root: Root) -> None:
    gc.collect(0)  # all that the previous loss allocated is still in the youngest generation
    state = dc_state(root)
    if state is None or not state.idle:
        raise _Busy
