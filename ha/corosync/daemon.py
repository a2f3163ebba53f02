# SPDX-License-Identifier: GPL-2.0-or-later
"""The workers heartbeat and ccm on corosync, and the checks that rmd makes before it starts them."""

from __future__ import annotations

from collections.abc import Callable

from ha import node_config
from ha.apphbd.io.realtime import become_ordinary
from ha.corosync.core.membership import build as build_membership
from ha.corosync.core.transport import build as build_transport
from ha.corosync.io import (
    admission,
    conf,  # noqa: F401 (node_config imports it late, and a worker must find it in rmd's image)
    libraries,
)
from ha.corosync.io.adapter import Corosync
from ha.corosync.io.libraries import CorosyncError
from ha.heartbeat.model.ha_cf import HaCfError
from ha.ipc.journal import Journal
from ha.machine import Machine
from ha.root import Root
from ha.saved_text import ConfigError
from ha.shell import PROFILE_BEATS, run_worker
from ha.shell.loop import boot_time_ms


def transport(root: Root) -> int:
    """Run the worker heartbeat until SIGTERM."""
    return _run("heartbeat", build_transport, root)


def membership(root: Root) -> int:
    """Run the worker ccm until SIGTERM."""
    return _run("ccm", build_membership, root)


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


def _run(worker: str, build: Callable[..., Machine], root: Root) -> int:
    """Run a core on corosync. Its settings come from cmap, so files that are being edited do not keep it from
    restarting.
    """
    node, profile = root.node_name(), "default"
    try:
        ha_cf = node_config.load(root)
    except HaCfError as error:
        warnings: tuple[str, ...] = (f"{error}; running with corosync's active settings and the default profile",)
    else:
        profile, warnings = ha_cf.profile, tuple(ha_cf.warnings)
        if not ha_cf.realtime:
            become_ordinary()  # its stanza has asked rmd for real-time priority
    if worker == "heartbeat" and warnings:
        journal = Journal(worker, node, root)
        for warning in warnings:
            journal.write("warning", warning, boot_time_ms())
        journal.flush()
    settings = {"node": node, "boot_id": root.boot_id()}
    beat = PROFILE_BEATS[profile]
    return run_worker(worker, build(**settings), root=root, adapters=[Corosync()], beat=beat, settings=settings)
