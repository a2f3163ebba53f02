# SPDX-License-Identifier: GPL-2.0-or-later
"""The workers heartbeat and ccm on corosync, and the checks that rmd makes before it starts them."""

from __future__ import annotations

from collections.abc import Callable

from ha import node_config
from ha.apphbd.io.realtime import become_ordinary
from ha.corosync.core.membership.building import build as build_membership
from ha.corosync.core.transport.machine import build as build_transport
from ha.corosync.io import (
    active,  # noqa: F401 (node_config imports it late, and a worker must find it in rmd's image)
    admission,
    libraries,
)
from ha.corosync.io.adapter import Corosync
from ha.corosync.io.libraries import CorosyncError
from ha.heartbeat.model.ha_cf import HaCf, HaCfError
from ha.heartbeat.model.ha_cf_parser import parse
from ha.lib.machine import Machine
from ha.lib.saved_text import ConfigError
from ha.root import Root
from ha.shell.beats import PROFILE_BEATS
from ha.shell.worker import run_worker


def transport(root: Root) -> int:
    """Run the worker heartbeat until SIGTERM."""
    ha_cf, warnings = _load(root)
    return _run("heartbeat", build_transport, root, ha_cf, Corosync(warnings))


def membership(root: Root) -> int:
    """Run the worker ccm until SIGTERM."""
    ha_cf, _ = _load(root)
    return _run("ccm", build_membership, root, ha_cf, Corosync(), initdead_ms=ha_cf.initdead_ms)


def check(root: Root, *, admit: bool = False) -> None:
    """Raise a ValueError with the reason why the workers could not join the cluster."""
    node_config.load_as_member(root)
    try:
        libraries.require()
        admission.check(root, node_config.node_name(root), admit=admit)
    except CorosyncError as error:
        raise ConfigError(str(error)) from error


def check_start(root: Root) -> None:
    """Like `check`. As root, also have corosync admit the workers."""
    check(root, admit=True)


def _load(root: Root) -> tuple[HaCf, tuple[str, ...]]:
    """Return the node's configuration and its warnings.

    If the files are unusable, return the defaults: the nodes and timings come from cmap, so a worker can still restart
    while an operator edits them.
    """
    try:
        ha_cf = node_config.load(root)
    except HaCfError as error:
        warning = f"{error}; running with corosync's active settings and the defaults of ha.cf"
        return parse(node_config.COROSYNC_HA_CF, str(root.ha_cf)), (warning,)
    return ha_cf, tuple(ha_cf.warnings)


def _run(worker: str, build: Callable[..., Machine], root: Root, ha_cf: HaCf, adapter: Corosync, **options: int) -> int:
    if not ha_cf.realtime:
        become_ordinary()  # its stanza has asked rmd for real-time priority
    settings = {"node": root.node_name(), "boot_id": root.boot_id(), **options}
    beat = PROFILE_BEATS[ha_cf.profile]
    return run_worker(worker, build(**settings), root=root, adapters=[adapter], beat=beat, settings=settings)
