# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha config check`: ha.cf, authkeys, rmd.cf, apphbd.cf and the CIB (or haresources), and the deadlines of all of them
against each other; each finding with its remedy."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from pathlib import Path
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from ha.client.exit_codes import Exit
from ha.client.sbd_check import sbd_findings
from ha.client.source.cib import SourceError, chosen_file, read_cib
from ha.client.source.disks import disk_findings
from ha.config.timing_conditions import Timing, breaches
from ha.config.watchdog_findings import watchdog_concerns
from ha.directives import ConfigError
from ha.heartbeat.io.config import check_membership, load, load_key_file
from ha.heartbeat.model import hostcache
from ha.heartbeat.model.authkeys import LEGACY, AuthKeys, AuthKeysError
from ha.heartbeat.model.ha_cf import HaCf, HaCfError
from ha.rmd.io.mode import haresources_mode
from ha.root import Root, RootError

PACEMAKER = "pacemakerd"
"""As the kernel calls its first process. Our command of that name lives for milliseconds."""


class Finding(Struct, frozen=True):
    weight: Literal["error", "warning"]
    what: str
    remedy: str = ""


def examine(root: Root) -> Iterator[Finding]:
    """Yield all findings, each once: those of ha.cf first, and last what else would keep a worker from starting."""
    from ha.rmd.io.trial import problems

    try:
        root.node_name()
    except RootError as error:
        yield Finding("error", str(error))
        return
    findings = list(dict.fromkeys(_findings(root)))
    yield from findings
    errors = [finding.what for finding in findings if finding.weight == "error"]
    yield from (Finding("error", problem) for problem in problems(root, errors))


def _findings(root: Root) -> Iterator[Finding]:
    ha_cf: HaCf | None = None
    try:
        ha_cf = load(root)
    except HaCfError as error:
        for problem in error.problems:
            yield Finding("error", problem)
    if ha_cf is not None:
        yield from _ha_cf(root, ha_cf)
        if ha_cf.tie_breaker is not None:
            from ha.client.tie_breaker_check import tie_breaker_errors

            yield from (Finding("error", *found) for found in tie_breaker_errors(root, ha_cf.tie_breaker))
        yield from _workers_are_kept_out(root)
    try:
        key_file = load_key_file(root)
    except AuthKeysError as error:
        yield Finding("error", str(error))
    else:
        yield from (Finding("warning", warning) for warning in key_file.warnings)
        yield from _keys(root, key_file.keys)
    timing = (
        Timing()
        if ha_cf is None
        else Timing(
            keepalive_ms=ha_cf.keepalive_ms,
            deadtime_ms=ha_cf.deadtime_ms,
            tie_breaker_wait_ms=ha_cf.tie_breaker_wait_ms,
            least_deadtime_ms=ha_cf.times.least_deadtime_ms,
        )
    )
    try:
        timing = _with_the_root_pair(root, timing)
    except ConfigError as error:
        if ha_cf is not None or not str(error).startswith(f"{root.ha_cf}:"):  # else it is reported above
            yield Finding("error", str(error))
    data: bytes | None = None
    try:
        if haresources_mode(root):
            yield from _haresources(root, ha_cf)
        else:
            data = read_cib(root, "ha")
    except SourceError as error:
        if error.code == Exit.NOT_CONNECTED and chosen_file() is None:
            yield Finding("warning", "the cluster does not run here: its CIB was not checked")
        else:
            yield Finding("error", str(error))
    if data is not None:
        yield from _cib(data)
        yield from (Finding("error", what, remedy) for what, remedy in disk_findings(root))
        timing = _with_the_cib(data, timing)
    yield from (Finding("warning", concern.what, concern.remedy) for concern in watchdog_concerns(root))
    yield from (Finding(*found) for found in sbd_findings(root, data))
    yield from _other_managers(root)
    if ha_cf is not None:
        yield from (Finding(breach.weight, breach.what, breach.remedy) for breach in breaches(timing))


def _other_managers(root: Root) -> Iterator[Finding]:
    """Both would start and stop the same services."""
    names = set()
    for process in () if root.prefix else Path("/proc").glob("[0-9]*/comm"):
        with contextlib.suppress(OSError):  # it has ended
            names.add(process.read_text().strip())
    if PACEMAKER in names:
        yield Finding("warning", "Pacemaker runs on this machine: two cluster managers must never look after the same "
                      "services", "docs/howto/from-pacemaker.md tells how to go from one to the other")  # fmt: skip


def _workers_are_kept_out(root: Root) -> Iterator[Finding]:
    from ha.rmd.io.directories import DirectoryError, check_readable, cluster_owner

    owner = cluster_owner(root)
    try:
        if owner is not None:
            check_readable(root, *owner)
    except DirectoryError as error:
        yield Finding("error", str(error))


def _with_the_root_pair(root: Root, timing: Timing) -> Timing:
    """Raises ConfigError."""
    from ha.apphbd.daemon import read_settings as read_apphbd_settings
    from ha.rmd.io.configuration import read_settings as read_rmd_settings

    rmd, apphbd = read_rmd_settings(root), read_apphbd_settings(root)
    return replace(
        timing,
        watchdog_interval_ms=apphbd.watchdog_interval_ms,
        watchdog_timeout_ms=apphbd.watchdog_timeout_ms if apphbd.watchdog_device else 0,
        pair_deadline_ms=rmd.pair_deadline_ms,
        leave_timeout_ms=rmd.leave_timeout_ms,
    )


def _with_the_cib(data: bytes, timing: Timing) -> Timing:
    """As it is, where the CIB cannot be used: that has been told."""
    from ha.cib.language.refusal import Refusal
    from ha.cib.model.document import Document
    from ha.crm.model.configuration import read_configuration

    try:
        element = Document.from_bytes(data).root.find("configuration")
    except Refusal:
        return timing
    if element is None:
        return timing
    configuration = read_configuration(element)
    return replace(
        timing,
        fencing=configuration.stonith_enabled,
        takeover_grace_ms=configuration.takeover_grace_ms,
        stop_chain_ms=configuration.stop_chain_ms,
        watchdog_wait_ms=configuration.watchdog_wait_ms,
    )


def _haresources(root: Root, ha_cf: HaCf | None) -> Iterator[Finding]:
    """No CRM runs, so there is no CIB."""
    from ha.haresources.io.config import load_haresources, settings_of
    from ha.haresources.model.haresources import HaresourcesError

    try:
        haresources = load_haresources(root, ha_cf.nodes if ha_cf is not None else ())
        settings = settings_of(root, ha_cf, haresources) if ha_cf is not None else None
    except HaresourcesError as error:
        for problem in error.problems:
            yield Finding("error", problem)
        return
    remedy = "write a stonith_host line for each node: stonith -L lists the plug-ins"
    if settings is not None and settings.unfenced_takeover_ms >= 0:
        yield Finding("warning", f"{root.ha_cf}: unfenced_takeover: a lost node that still runs, and this one, may run "
                      "the same resources at the same time", remedy)  # fmt: skip
    elif settings is not None and not settings.devices:
        yield Finding("warning", f"{root.ha_cf}: no stonith_host line for this node: after the loss of the other one "
                      f"its resources wait for `hb_takeover --dead {settings.peer}`", remedy)  # fmt: skip


def _keys(root: Root, keys: AuthKeys) -> Iterator[Finding]:
    """Every accepted key is a way in: the weakest one counts, whichever signs."""
    better = "let `ha keys generate` (a new cluster) or `ha keys add` (a running one) make a key that encrypts"
    for key in keys.keys:
        where = f"{root.authkeys}: key {key.number}"
        if key.method == "crc":
            what = "crc proves nothing: anyone on the network can command the cluster"
            yield Finding("error", f"{where}: {what}", better)
        elif key.method in LEGACY:
            yield Finding(
                "warning", f"{where}: {key.method} is for peers that run Heartbeat 3: it does not encrypt, and their "
                "packets can be replayed", f"without such peers, {better}, and remove this one",
            )  # fmt: skip
        elif not key.encrypts and key.number == keys.signing:
            yield Finding("warning", f"{where}: {key.method} does not encrypt: the configuration is readable on the "
                          "network, passwords of fence devices included", better)  # fmt: skip
    if len({key.encrypts for key in keys.keys}) > 1:
        yield Finding("warning", f"{root.authkeys}: encrypted and plain packets are both accepted",
                      "that is right while keys are being changed; then `ha keys remove` the old one")  # fmt: skip


def _agreed_nodes(root: Root, ha_cf: HaCf) -> set[str]:
    """Those that the cluster agreed on at run time; ha.cf's where it never did, or heartbeat will say what is wrong."""
    try:
        return set(hostcache.decode((root.state("heartbeat") / hostcache.HOSTCACHE).read_bytes())) or set(ha_cf.nodes)
    except (OSError, ValueError):
        return set(ha_cf.nodes)


def _ha_cf(root: Root, ha_cf: HaCf) -> Iterator[Finding]:
    for warning in ha_cf.warnings:
        yield Finding("warning", warning)
    try:
        check_membership(root, ha_cf)
    except HaCfError as error:
        remedy = f"add it: node {root.node_name()}; or put its name into {root.config_dir / 'nodeinfo'}"
        yield Finding("error", str(error), remedy)
    if not ha_cf.nodes:
        yield Finding("warning", f"{root.ha_cf}: no node line: this node has no quorum until a cluster takes it in",
                      "on the first node of a new cluster name it: node NAME")  # fmt: skip
    if forgotten := sorted(set(ha_cf.nodes) - _agreed_nodes(root, ha_cf)):
        yield Finding(
            "warning", f"{root.ha_cf}: nodes that do not count: {', '.join(forgotten)}. The cluster has agreed on its "
            "nodes while it ran: the node lines are out of force",
            f"ha node add {' '.join(forgotten)}; or take them out of the file",
        )  # fmt: skip
    if len({medium.link for medium in ha_cf.media if medium.kind != "ping"}) == 1:
        yield Finding(
            "warning", f"{root.ha_cf}: one network only: its loss cuts the cluster apart", "add a second network"
        )
    if len(ha_cf.nodes) == 2 and ha_cf.tie_breaker is None and not haresources_mode(root):
        yield Finding(
            "warning", f"{root.ha_cf}: of two nodes none has a majority: a survivor acts only after fencing the other",
            "configure a fence device that works while the other node is dead, or a tie_breaker, or add a third node",
        )  # fmt: skip


def _cib(data: bytes) -> Iterator[Finding]:
    from ha.cib.language.values import milliseconds
    from ha.config.cib_findings import fences, fences_by_watchdog, unknown_options, value_errors
    from ha.config.cib_traps import traps
    from ha.config.fence_traps import fence_traps
    from ha.pe.model.document import CibError
    from ha.pe.view import view_of

    try:
        cluster = view_of(data, 0)
    except CibError as error:
        yield Finding("error", f"the CIB cannot be used: {error}")
        return
    grace = cluster.options.get("takeover-grace", "auto")
    if not cluster.fencing_enabled:
        words = "with takeover-grace 0 nothing keeps a second copy from starting" if milliseconds(grace) == 0 else (
            f"takeover-grace {grace} covers a node that is cut off, not one that hangs or whose stop fails"
        )  # fmt: skip
        yield Finding(
            "warning",
            f"stonith-enabled is false: {words}",
            "configure fencing: data that two nodes write at once is lost",
        )
        if cluster.no_quorum_policy == "freeze":
            yield Finding(
                "warning",
                "no-quorum-policy=freeze without fencing: a lost node may go on with its resources, so they move only "
                "when it is confirmed down by hand",
                "configure fencing, or set no-quorum-policy to stop",
            )
    elif not fences(cluster):
        yield Finding(
            "error", "stonith-enabled is true and there is no fence device: no resource is started",
            "configure a primitive of class stonith (crm_resource --list-agents stonith), or set stonith-enabled=false",
        )  # fmt: skip
    if fences_by_watchdog(cluster) and cluster.no_quorum_policy == "ignore":
        yield Finding(
            "error", "no-quorum-policy=ignore and stonith-watchdog-timeout do not go together: a node that runs "
            "resources without quorum is reset by its watchdog",
            "set no-quorum-policy to stop, or stonith-watchdog-timeout to 0",
        )  # fmt: skip
    yield from (Finding("error", error) for error in value_errors(cluster))
    yield from (Finding("warning", warning) for warning in unknown_options(cluster))
    yield from (Finding("warning", what, remedy) for what, remedy in (*traps(cluster), *fence_traps(data)))
