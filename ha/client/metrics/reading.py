# SPDX-License-Identifier: GPL-2.0-or-later
"""Collects the metrics on this node: from the workers, the CIB in shared memory and the log."""

from __future__ import annotations

import time

from msgspec import Struct

from ha import __version__
from ha.cib.io.read_once import newest_xml
from ha.cib.io.reader import SharedMemoryError
from ha.client.errors import ClientError
from ha.client.metrics import cluster_families, failover_families, node_families, status_families
from ha.client.metrics.family import Family, single_value
from ha.client.source.cluster_layer import is_corosync, read_ring
from ha.client.source.log_lines import own_logs
from ha.client.status import startup
from ha.client.status.reading import read_status, status_of_view
from ha.ipc.links import WITHOUT_CRM
from ha.lib.directives import ConfigError
from ha.pe.model.document import CibError
from ha.pe.view import view_of
from ha.rmd.io.mode import haresources_mode
from ha.root import Root


class Metrics(Struct, frozen=True):
    """The result of one collection."""

    families: tuple[Family, ...]
    warnings: tuple[str, ...] = ()
    """Why a source could not be read. Such a source is 0 in ha_up."""


def read_metrics(root: Root, *, keep_stale: bool = False) -> Metrics:
    """Return the metrics of every source that can be read. A frozen worker delays this by a few seconds.

    The CIB in shared memory outlives the workers that update it. Its families are left out while it may be stale, and
    ha_cluster_state_current is 0. With `keep_stale`, those of ha_cluster_exporter show the last known state instead.
    """
    build = Family("ha_build", "The release in the label; always 1.")
    build.add(1, version=__version__)
    if haresources_mode(root):  # there is no CIB, and no recovery by phases in the log
        return _pair_metrics(root, build)
    answers = node_families.ask_all(root)
    warnings = []
    cib = cluster = recovery = None
    try:
        cib = newest_xml(root)
        cluster = None if cib is None else view_of(cib, int(time.time()))
    except (SharedMemoryError, CibError) as error:
        warnings.append(f"skipping the metrics of the CIB: {error}")
    try:
        recovery = _read_recovery(root)
    except (OSError, ConfigError) as error:
        warnings.append(f"skipping the metrics of the log: {error}")
    sources = {"cib-in-memory": cluster is not None, "log": recovery is not None}
    ring = None
    if is_corosync(root):
        try:
            ring = read_ring(root, node_families.ANSWER_TIMEOUT_MS) if "ccm" in answers else None
        except ClientError as error:
            warnings.append(f"skipping the metrics of corosync: {error}")
        sources["corosync"] = ring is not None and not ring.unavailable
    node = node_families.families_of(answers, sources, ring=ring)
    is_current = cluster is not None and node_families.is_cib_current(answers)
    stored = list(cluster_families.families_of(cluster)) if cluster is not None and (is_current or keep_stale) else []
    judged: list[Family] = []
    if cib is not None and cluster is not None and (is_current or node_families.is_starting(answers)):
        status = status_of_view(root, cib, cluster)
        if any(each.code == startup.CODE for each in status.problems):
            is_current, judged = False, list(status_families.verdict_families(status))
        elif is_current:
            judged = list(status_families.families_of(status))
    help = "Whether this node knows the current state of nodes and resources."
    state = [single_value("ha_cluster_state_current", help, is_current), *(stored if is_current or keep_stale else ())]
    return Metrics((build, *node, *(recovery or ()), *state, *judged), tuple(warnings))


def _pair_metrics(root: Root, build: Family) -> Metrics:
    answers = node_families.ask_all(root, WITHOUT_CRM)
    families = (build, *node_families.families_of(answers, {}, WITHOUT_CRM))
    if "haresources" not in answers:
        return Metrics(families)
    try:
        return Metrics((*families, *status_families.verdict_families(read_status(root))))
    except ClientError as error:
        return Metrics(families, (f"skipping the metrics of the verdict: {error}",))


def _read_recovery(root: Root) -> list[Family] | None:
    """Return None if the node has no log file. Raises OSError and ConfigError."""
    paths = list(own_logs(root))
    if not paths:
        return None
    incident = failover_families.last_recovery(paths)
    return [] if incident is None else list(failover_families.families_of(incident))
