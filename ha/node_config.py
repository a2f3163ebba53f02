# SPDX-License-Identifier: GPL-2.0-or-later
"""A node's members, votes and timings on either cluster layer, as one HaCf.

On heartbeat that is ha.cf. On corosync, ha.cf is optional and corosync.conf fills in the rest: deadtime is
token + consensus, and a quorum device counts as a tie-breaker that may take its sync_timeout.
"""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

from msgspec.structs import replace

from ha.heartbeat.io import config
from ha.heartbeat.model.ha_cf import HaCf, HaCfError, Times
from ha.heartbeat.model.ha_cf_parser import parse
from ha.lib.errors import Error, Mistakes
from ha.lib.saved_text import ConfigError
from ha.rmd.io.mode import cluster_layer, node_name_at_start
from ha.root import Root, layer_in_use

if TYPE_CHECKING:
    from ha.corosync.model.settings import Settings

COROSYNC_HA_CF = "cluster_layer corosync\n"
"""What a missing ha.cf stands for on corosync."""


def load(root: Root) -> HaCf:
    """Read and validate the node's configuration. Raises HaCfError with file and line.

    If corosync.conf is unusable, the settings of the running corosync stand in for it.
    """
    if cluster_layer(root) == "heartbeat":
        return config.load(root)
    ha_cf = config.read(root) if os.path.lexists(root.ha_cf) else parse(COROSYNC_HA_CF, str(root.ha_cf))
    from ha.corosync.io import conf  # a node on heartbeat does not load ha.corosync

    try:
        return on_corosync(ha_cf, conf.load(root))
    except ConfigError as error:
        return _on_running_corosync(root, ha_cf, _as_ha_cf_error(error))


def load_as_member(root: Root) -> HaCf:
    """Like `load`, and check that the configuration names this node or lets it join."""
    ha_cf = load(root)
    try:
        check_membership(root, ha_cf)
    except HaCfError as error:
        if ha_cf.cluster_layer == "heartbeat":
            raise
        ha_cf = _on_running_corosync(root, ha_cf, error)
        check_membership(root, ha_cf)
    return ha_cf


def _as_ha_cf_error(error: ConfigError) -> HaCfError:
    return HaCfError(error.mistakes if isinstance(error, Mistakes) else [error])


def _on_running_corosync(root: Root, ha_cf: HaCf, error: HaCfError) -> HaCf:
    """Return `ha_cf` with the running corosync's settings. Without those, raise `error`, the fault of corosync.conf."""
    from ha.corosync.io import active

    if (settings := active.settings(root)) is None:
        raise error
    warning = f"using the settings of the running corosync instead of its file: {error.problems[0]}"
    return replace(on_corosync(ha_cf, settings), warnings=(*ha_cf.warnings, warning))


def check_membership(root: Root, ha_cf: HaCf) -> None:
    """Raise HaCfError unless the configuration names this node or lets it join."""
    if ha_cf.cluster_layer == "heartbeat":
        config.check_membership(root, ha_cf)
    elif (node := node_name(root)) not in ha_cf.nodes:
        text = f"{root.corosync_conf}: this node, {node!r}, is no longer in the node list: "
        raise HaCfError([Error(text, "add it again")])


def node_name(root: Root) -> str:
    """Return the node's name, whether or not it runs. Raises RootError, and HaCfError if corosync.conf lacks it."""
    if layer_in_use(root) is not None or cluster_layer(root) == "heartbeat":
        return root.node_name()
    try:
        return node_name_at_start(root)
    except ConfigError as error:
        raise _as_ha_cf_error(error) from error


def on_corosync(ha_cf: HaCf, settings: Settings) -> HaCf:
    """Return `ha_cf` with corosync's nodes and timings."""
    times = Times(
        keepalive_ms=max(1, settings.token_ms // 5),
        warntime_ms=settings.token_ms * 3 // 4,  # corosync's token_warning
        deadtime_ms=settings.deadtime_ms,
        initdead_ms=max(ha_cf.initdead_ms, settings.deadtime_ms),
    )
    return replace(
        ha_cf,
        cluster_layer="corosync",
        cluster=settings.cluster or ha_cf.cluster,
        nodes=tuple(settings.votes()),
        weights={name: votes for name, votes in settings.votes().items() if votes != 1},
        node_ids={name: node_id for node_id, name in settings.names().items()},
        times=times,
        tie_breaker=None,
        quorum_device_wait_ms=None if settings.device is None else settings.device_wait_ms,
    )
