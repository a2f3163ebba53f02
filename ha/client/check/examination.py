# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the checks of a node's files and of the CIB, and collects their findings.

`examine` runs every check. Some checks are too slow for `ha status`: those of the tie-breaker and of corosync's links,
which use the network, and loading every worker. `examine` stores their result, and `current_findings` reports that
instead.

Each node also shares the findings that threaten a takeover (`shared_result`), so that the other nodes' status has them.
`examine` does that, and so does toolsd (`background`), periodically and after a change of the `watched_files`.
"""

from __future__ import annotations

import os
import time
from collections.abc import Iterator

from ha import node_config
from ha.client.check import cib, corosync_conf, last_result, node_files, remote_nodes, shared_result, timing, two_nodes
from ha.client.check.alerts import alert_obstacles
from ha.client.check.dlm import dlm_findings
from ha.client.check.environment import environment_findings
from ha.client.check.fips_mode import fips_findings
from ha.client.check.lifted_guards import lifted_guard_findings
from ha.client.check.power_off import power_off_findings
from ha.client.check.realtime import realtime_findings
from ha.client.check.sbd import sbd_findings, sbd_timeout_findings
from ha.client.check.tie_breaker import tie_breaker_errors
from ha.client.check.watched_files import WatchedFiles
from ha.client.errors import ClientError, SourceError
from ha.client.exit_codes import Exit
from ha.client.problems import Problem, error, told_apart, warning
from ha.client.source.access import sees_whole_cib
from ha.client.source.cib import read_cib
from ha.client.source.cib_choice import chosen_file
from ha.client.source.cluster_layer import is_corosync
from ha.client.source.optional import cib_errors
from ha.config.agents import Catalog, installed_catalog, unattended_catalog
from ha.config.watchdog_findings import watchdog_concerns
from ha.heartbeat.model.ha_cf import HaCf, HaCfError
from ha.lib.errors import with_remedy
from ha.pe.io.collector import paused_collector
from ha.pe.model.cluster import Cluster
from ha.pe.model.document import CibError
from ha.pe.view import view_of
from ha.rmd.io.mode import haresources_mode
from ha.root import Root, RootError


def examine(root: Root) -> Iterator[Problem]:
    """Run every check, and yield each finding once: those of ha.cf first, and those of the slow checks last."""
    try:
        root.node_name()
    except RootError as failure:
        yield error("node-name-invalid", (), str(failure))
        return
    stamp, watched = last_result.files_stamp(root), WatchedFiles(root).stamp()
    ha_cf, cluster, findings = _ordinary_findings(root, installed_catalog(root))
    yield from findings
    slow = list(told_apart(_slow_findings(root, ha_cf, findings)))
    if _may_read_node_files(root):
        last_result.store(root, stamp, slow)
    if cluster is not None and _sees_everything(root, cluster):
        try:
            shared_result.share(root, watched, cluster, [*findings, *slow])
        except (ClientError, OSError) as failure:
            text = f"the result is not in the nodes' status yet, because it could not be shared: {failure}"
            slow.append(warning("check-not-shared", [root.node_name()], text, "ha status"))
    yield from slow


def examine_unattended(root: Root) -> shared_result.NodeCheck:
    """Run the checks for the shared record, and store and return it. Raises ClientError and OSError.

    The tie-breaker is left to ccm, because its test sends hundreds of requests.
    """
    stamp, watched = last_result.files_stamp(root), WatchedFiles(root).stamp()
    ha_cf, cluster, findings = _ordinary_findings(root, unattended_catalog(root))
    if cluster is None:
        raise ClientError(Exit.NOT_CONNECTED, "the CIB cannot be read; to see why, run: ", "ha config check")
    slow = list(told_apart(_start_findings(root, ha_cf, findings)))
    if not slow:
        last_result.forget_repaired(root, stamp)
    return shared_result.share(root, watched, cluster, [*findings, *slow])


def cib_findings(root: Root, data: bytes, cluster: Cluster, catalog: Catalog | None = None) -> list[Problem]:
    """Return the findings about the CIB `data`, whose view is `cluster`. By default, every agent is asked."""
    catalog = catalog or installed_catalog(root)
    with paused_collector():
        errors = [*cib.errors(root, cluster, catalog), *cib.cycles(cluster)]
        return list(told_apart([*errors, *cib.warnings(root, data, cluster, catalog)]))


def before_start(root: Root, data: bytes, cluster: Cluster) -> list[Problem]:
    """Return the findings about the files of a stopped node that is to start with this CIB, except those of sbd."""
    ha_cf, findings = _ha_cf(root)
    findings += [*node_files.file_findings(root, ha_cf), *remote_nodes.connection_findings(root, cluster)]
    findings += [*timing.timing_findings(root, ha_cf, cluster), *environment_findings(root)]
    return list(told_apart([*findings, *_slow_findings(root, ha_cf, findings)]))


def current_findings(root: Root, data: bytes | None, cluster: Cluster | None = None) -> list[Problem]:
    """Return the errors that `examine` would find, quickly and without using the network.

    `data` is the CIB, or None without a CRM; `cluster` is its view, if the caller has one. The slow checks contribute
    their last result, or a warning if it had errors and is outdated. With CIB_file set, only the CIB is checked. Order
    cycles are left out, because the verdict looks for them itself.
    """
    findings: list[Problem] = []
    stored: list[Problem] = []
    if data is not None:
        try:
            cluster = cluster or view_of(data, int(time.time()))
            findings += cib.errors(root, cluster, installed_catalog(root, quick=True))
        except CibError as failure:
            findings.append(error("cib-invalid", (), f"the CIB cannot be used: {failure}"))
    if chosen_file() is None:
        if _may_read_node_files(root):
            ha_cf, problems = _ha_cf(root)
            findings += [*problems, *node_files.file_findings(root, ha_cf)]
            findings += _node_findings(root, ha_cf, data, cluster)
            findings += () if cluster is None else remote_nodes.connection_findings(root, cluster)
        stored = last_result.load(root)
    return [*(each for each in told_apart(findings) if each.severity == "error"), *stored]


def _ordinary_findings(root: Root, catalog: Catalog) -> tuple[HaCf | None, Cluster | None, list[Problem]]:
    """Run all but the slow checks. Also return ha.cf and the CIB's view, each None if it is not usable."""
    ha_cf, findings = _ha_cf(root)
    findings += node_files.file_findings(root, ha_cf)
    data, cluster = None, None
    try:
        if not haresources_mode(root):
            data = read_cib(root, "ha")
            cluster = view_of(data, int(time.time()))
            findings += cib_findings(root, data, cluster, catalog)
            is_pair = two_nodes.is_pair(root, cluster) or two_nodes.is_pair_with_arbiter(root, cluster)
            findings += power_off_findings(root, ha_cf, data, is_pair=is_pair)
            findings += two_nodes.race_findings(root, ha_cf, cluster)
            if chosen_file() is None:
                findings += [*remote_nodes.connection_findings(root, cluster), *dlm_findings(root, cluster)]
                for configuration in cluster.document.root.findall("configuration"):
                    findings += alert_obstacles(root, configuration)
    except SourceError as failure:
        if failure.code == Exit.NOT_CONNECTED and chosen_file() is None:
            text = "the CIB was not checked: the cluster is not running on this node"
            findings.append(warning("cib-unchecked", [root.node_name()], text))
        else:
            findings.append(error("cib-unchecked", [root.node_name()], str(failure)))
    except CibError as failure:
        findings.append(error("cib-invalid", (), f"the CIB cannot be used: {failure}"))
    findings += _node_findings(root, ha_cf, data, cluster)
    findings += sbd_timeout_findings(root, data)
    for each in watchdog_concerns(root):
        findings.append(warning("watchdog", [root.node_name(), each.topic], each.what, each.remedy))
    findings += [*node_files.other_managers(root), *fips_findings(root), *realtime_findings(root, ha_cf)]
    findings += lifted_guard_findings(root)
    return ha_cf, cluster, list(told_apart(findings))


def _sees_everything(root: Root, cluster: Cluster) -> bool:
    """Return True if a check by this process finds what one by toolsd would."""
    is_owner = os.geteuid() == 0 or (bool(root.prefix) and _may_read_node_files(root))
    return is_owner and chosen_file() is None and sees_whole_cib(root, cluster.document.root)


def _may_read_node_files(root: Root) -> bool:
    """Return False for a user who may see the status but not the keys: that is not a fault of the node."""
    if is_corosync(root):
        conf = root.corosync_conf
        return os.access(conf, os.R_OK) or (os.access(conf.parent, os.X_OK) and not conf.exists())
    return os.access(root.authkeys, os.R_OK) or (os.access(root.config_dir, os.X_OK) and not root.authkeys.exists())


def _ha_cf(root: Root) -> tuple[HaCf | None, list[Problem]]:
    try:
        return node_config.load(root), []
    except HaCfError as failure:
        return None, [error("file-invalid", [root.node_name()], text) for text in failure.problems]


def _node_findings(root: Root, ha_cf: HaCf | None, data: bytes | None, cluster: Cluster | None) -> Iterator[Problem]:
    """Yield the findings that depend on both the node and the CIB."""
    for node, reason in sorted(cib_errors(root).items()) if data and chosen_file() is None else ():
        remedy = f"free disk space on {node}, or mount the disk writable; until then only the other nodes store changes"
        yield error("disk", [node], f"{node} cannot write the CIB to its disk: {reason}", remedy)
    yield from sbd_findings(root, data)
    yield from timing.timing_findings(root, ha_cf, cluster)
    yield from environment_findings(root)
    yield from node_files.undone_switch(root)


def _slow_findings(root: Root, ha_cf: HaCf | None, known: list[Problem]) -> Iterator[Problem]:
    if ha_cf is not None and ha_cf.tie_breaker is not None:
        yield from tie_breaker_errors(root, ha_cf.tie_breaker)
    yield from _start_findings(root, ha_cf, known)


def _start_findings(root: Root, ha_cf: HaCf | None, known: list[Problem]) -> Iterator[Problem]:
    """Yield what would keep corosync or a worker from starting, except the errors that are `known`."""
    # Imported here to keep supervisor out of mgmtd and of the tools that only read a status.
    from ha.rmd.io.config_check import problems

    errors = [each for each in known if each.severity == "error"]
    if ha_cf is not None and is_corosync(root) and not any(corosync_conf.FILE in each.subjects for each in errors):
        yield from corosync_conf.link_findings(root)
    reported = [text for each in errors for text in (each.text, with_remedy(each.text, each.remedy))]
    yield from (error("worker", [root.node_name()], text) for text in problems(root, reported))
