# SPDX-License-Identifier: GPL-2.0-or-later
"""What `ha config check` reports about sbd."""

from __future__ import annotations

import time
from collections.abc import Iterator

from ha.apphbd.io.settings import read_settings
from ha.client.fence_state.document import nodes_by_obstacle
from ha.client.fence_state.sbd_slots import wrong_slots
from ha.client.problems import Problem, Severity, error, problem, warning
from ha.client.source import optional
from ha.client.source.cib_choice import chosen_file
from ha.lib.saved_text import ConfigError
from ha.lib.sbd.settings import SbdSettings, read_sbd_settings, refuse_shared_watchdog
from ha.root import Root
from ha.stonith.io.sbd import msgwait_s
from ha.stonith.model.configuration import Configuration, ConfigurationError, parse_configuration
from ha.stonith.model.sbd import disks_of, remedy, sbd_devices
from ha.stonith.model.sbd_timeout import short_timeouts
from ha.stonith.msg import FencingStatus

ANSWER_TIMEOUT_MS = 5_000


def sbd_findings(root: Root, cib: bytes | None) -> Iterator[Problem]:
    """Check this node's sbd settings, and which nodes lack the daemon that a fence device of the CIB needs."""
    configuration = _configuration(cib)
    try:
        yield from _settings(root)
        yield from _missing_watchdog(root, configuration)
    except ConfigError as failure:
        yield error("sbd", [root.node_name(), "settings"], str(failure))
    yield from _nodes(root, configuration)


def sbd_timeout_findings(root: Root, cib: bytes | None) -> Iterator[Problem]:
    """Compare the timeouts of each sbd device with its msgwait. This reads the shared disks, and can take seconds."""
    configuration = _configuration(cib)
    for device in sbd_devices(configuration):
        try:
            wait_s = msgwait_s(root, disks_of(device))
        except OSError as failure:
            what = f"the fencing timeout of {device.id} was not compared with its disk's msgwait: {failure}"
            remedy = "run this check as root, on a node that has sbd and the disk"
            yield warning("sbd", [device.id, "msgwait"], what, remedy)
            continue
        for what, advice in short_timeouts(configuration, device, wait_s):
            yield problem("error" if configuration.options.enabled else "warning", "sbd", [device.id], what, advice)


def _configuration(cib: bytes | None) -> Configuration:
    """Return the CIB's fencing configuration, or an empty one if it cannot depend on sbd."""
    if cib is None or (b"sbd" not in cib and b"watchdog-timeout" not in cib):
        return Configuration()
    try:
        return parse_configuration(cib, int(time.time()))
    except ConfigurationError:
        return Configuration()  # the check of the CIB reports it


def _settings(root: Root) -> Iterator[Problem]:
    """Yield the mistakes in sbd's settings. Raises ConfigError if they are unreadable or name apphbd's watchdog."""
    sbd = read_sbd_settings(root)
    if sbd is None:
        return
    if mistake := _integration_mistake(sbd):
        yield error("sbd", [root.node_name(), "SBD_PACEMAKER"], f"{sbd.source}: {mistake[0]}", mistake[1])
    if not sbd.watchdog:
        what = "sbd runs without a watchdog: if this node hangs, it is not reset although its fence succeeds"
        advice = "set SBD_WATCHDOG_DEV=/dev/watchdog, and remove -W from SBD_OPTS"
        yield error("sbd", [root.node_name(), "SBD_WATCHDOG_DEV"], f"{sbd.source}: {what}", advice)
    refuse_shared_watchdog(root, read_settings(root).watchdog_device)


def _integration_mistake(sbd: SbdSettings) -> tuple[str, str] | None:
    """Return what is wrong with the way in which sbd follows the cluster, and the remedy."""
    if sbd.follows_pacemaker and sbd.needs_cluster:
        what = "with the option -z, sbd resets a node whose cluster manager stops"
        return what, "remove -z from SBD_OPTS, and reboot the node"
    if sbd.follows_corosync and not sbd.follows_pacemaker:
        what = "sbd follows corosync alone, so a node that has lost its disk runs on although its fence succeeds"
        return what, "remove -c and -P from SBD_OPTS, and reboot the node"
    if sbd.syncs_startup and not sbd.follows_pacemaker:
        what = "sbd does not start, because its Pacemaker integration is not turned off completely"
        return what, "set SBD_SYNC_RESOURCE_STARTUP=no, or SBD_PACEMAKER=yes"
    return None


def _missing_watchdog(root: Root, configuration: Configuration) -> Iterator[Problem]:
    """Yield an error if only a watchdog could fence this node, and apphbd has none. Raises ConfigError."""
    options = configuration.options
    if not options.enabled or not options.watchdog_wait_ms or chosen_file() is not None:
        return
    may_be_covered = any(
        not each.host_list or root.node_name() in each.host_list for each in configuration.devices.values()
    )
    if not may_be_covered and not read_settings(root).watchdog_device:
        what = "this node has neither a fence device nor a watchdog_device, and diskless sbd fences only with Pacemaker"
        advice = "add a fence device, or set up self-fencing in place of sbd (docs/howto/sbd.md)"
        yield error("sbd", [root.node_name(), "watchdog_device"], what, advice)


def _nodes(root: Root, configuration: Configuration) -> Iterator[Problem]:
    devices = sbd_devices(configuration)
    if not devices:
        return
    status = fencing_status(root)
    if status is None:
        for device in devices:
            what = f"{device.id} fences only nodes where sbd runs, and no running cluster could be asked which do"
            yield warning("sbd", [device.id, "daemons"], what, remedy(device, "every node"))
        return
    for each in (each for each in status.findings if each.sbd):
        severity: Severity = "error" if each.sbd == "missing" and status.enabled else "warning"
        yield problem(severity, "sbd", [each.device, each.node], each.what, each.remedy)
    yield from wrong_slots(status)
    for obstacle, nodes in nodes_by_obstacle(status.sbd_lease_obstacles).items():
        if obstacle:
            what = f"SBD_PACEMAKER=yes has no effect on {', '.join(nodes)}, which a loss of the disk resets: {obstacle}"
            advice = "correct that, or set SBD_PACEMAKER=no and SBD_SYNC_RESOURCE_STARTUP=no (docs/howto/sbd.md)"
            yield warning("sbd", ["lease"], what, advice, among=nodes)


def fencing_status(root: Root) -> FencingStatus | None:
    return optional.fencing_status(root, ANSWER_TIMEOUT_MS) if chosen_file() is None else None
