# SPDX-License-Identifier: GPL-2.0-or-later
"""The running cluster as a roll reads and changes it, through this node's workers. All methods raise ClientError."""

from __future__ import annotations

import time
from collections.abc import Collection, Iterable

from msgspec.structs import replace

from ha.admin import lifecycle
from ha.admin.roll.findings import Findings
from ha.admin.roll.problems import of_status, outages
from ha.admin.roll.replicas import Instance, promotable_instances
from ha.attrd.msg import Attribute
from ha.cib.language.node_names import node_key
from ha.cib.language.values import is_true
from ha.client import nodes
from ha.client.drill.running import drill
from ha.client.editing.transient import ASK_TIMEOUT_MS, set_transient
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.forecast.baseline import Baseline, settle
from ha.client.problems import Problem
from ha.client.proposals import commit, read_cluster
from ha.client.rehearsal.absence import Absence, Starts, rehearse_absence, rehearse_return
from ha.client.rehearsal.source import read_source
from ha.client.rehearsal.stop_resets import Resets, resets_by_stop
from ha.client.source.attributes import query
from ha.client.source.idle import await_idle
from ha.client.source.member_reports import member_reports
from ha.client.source.roll_record import ATTRIBUTE, Record, newest_record
from ha.client.status import drills
from ha.client.status.failing_starts import drill_warnings, failing_starts, read_evidence
from ha.client.status.members import online_members
from ha.client.status.reading import disk_warnings, read_status
from ha.config.name_lists import listed
from ha.ipc.client import Connection, NotConnected
from ha.pe.model.document import CibError
from ha.root import Root

DRILL_TIMEOUT_S = 120


class LiveCluster:
    """Node names are in lower case, as the cluster layer has them."""

    def __init__(self, root: Root) -> None:
        self._root = root

    def nodes(self) -> list[str]:
        return lifecycle.configured_nodes(self._root)

    def online(self) -> list[str]:
        return [node_key(name) for name in online_members(read_cluster(self._root))]

    def await_idle(self, timeout_s: float) -> None:
        with ClientError.wrapping(NotConnected, Exit.NOT_CONNECTED):
            is_idle = await_idle(self._root, time.monotonic() + timeout_s, unless_stalled=True)
        if not is_idle:
            raise ClientError(Exit.TIMEOUT, f"the cluster is still busy after {timeout_s:g} s", "see ha status")

    def problems(self) -> list[Problem]:
        """Return the problems that `ha status` shows here, apart from the roll itself."""
        return list(of_status(read_status(self._root)))

    def disk_warnings(self, names: Iterable[str]) -> list[str]:
        return disk_warnings(self._root, names)

    def resets_by_stop(self, node: str) -> Resets:
        return resets_by_stop(self._root, [node])

    def outages(self) -> list[Problem]:
        return outages(read_cluster(self._root))

    def instances(self) -> list[Instance]:
        with ClientError.wrapping(CibError, Exit.DATA_ERROR, "the CIB cannot be used: "):
            return promotable_instances(read_cluster(self._root))

    def able_to_go_on(self, names: Collection[str]) -> list[str]:
        """Return those of these nodes that are known to run release 0.4.0 or later."""
        reports = member_reports(self._root, names, ASK_TIMEOUT_MS)
        return [name for name in names if reports[name].release and not reports[name].is_before_0_4]

    def active_on(self, node: str) -> list[str]:
        """Return the resources that may be active on the node."""
        hosts = (each for each in read_cluster(self._root).nodes if node_key(each.name) == node)
        return [resource.xml_id for host in hosts for resource in host.running]

    def rehearse(self, names: Iterable[str]) -> dict[str, Absence]:
        """Return what the cluster would lack without each of these nodes that is online."""
        with ClientError.wrapping(CibError, Exit.DATA_ERROR, "the CIB cannot be used: "):
            baseline = self._baseline()
            online = {node_key(name): name for name in baseline.nodes}
            return {name: rehearse_absence(baseline, online[name]) for name in names if name in online}

    def rehearse_return(self, node: str) -> Starts:
        """Return the starts that the end of the node's standby would cause."""
        with ClientError.wrapping(CibError, Exit.DATA_ERROR, "the CIB cannot be used: "):
            return rehearse_return(self._baseline(), node)

    def _baseline(self) -> Baseline:
        source = read_source(self._root, None)
        return settle(source.cib, source.settings, int(time.time()))

    def findings(self, timeout_s: float) -> Findings:
        """Drill the resources now, unless the drill is off, and return the warnings that hold then.

        A drill that fails or is incomplete leaves the earlier warnings, and is no error.
        """
        gaps = []
        if drills.interval_s(read_cluster(self._root)):
            try:
                if silent := drill(self._root, timeout_s=min(timeout_s, DRILL_TIMEOUT_S)).failed_nodes:
                    gaps.append(f"the resource drill has no answer from {listed(silent)}")
            except ClientError as error:
                gaps.append(f"the resource drill has failed: {error}")
        try:
            evidence = read_evidence(self._root)
        except ClientError as error:
            return Findings(gaps=[*gaps, f"the result of the resource drill cannot be read: {error}"])
        cluster = read_cluster(self._root)
        return Findings(failing_starts(cluster, evidence), drill_warnings(cluster, evidence), gaps)

    def is_in_standby(self, node: str) -> bool:
        return any(each.name == "standby" and is_true(each.value) for each in nodes.attributes(self._root, node))

    def begin_standby(self, node: str) -> None:
        commit(self._root, nodes.standby(self._root, [node]), wait=False, force=True)  # the roll has rehearsed it

    def end_standby(self, node: str) -> None:
        """End the node's standby. Unlike `ha node online`, this leaves its maintenance as it is."""
        if self.is_in_standby(node):
            commit(self._root, nodes.set_attributes(self._root, node, {"standby": None}), wait=False, force=True)

    def load(self) -> Record | None:
        """Return the record of the unfinished roll. It is read from attrd, because the CIB follows later."""
        return newest_record(each.value for each in self._copies())

    def save(self, record: Record) -> None:
        earlier = self.load()
        text = replace(record, serial=earlier.serial + 1 if earlier else 1).to_text()
        for node in self.online():
            set_transient(self._root, node, ATTRIBUTE, text)

    def forget(self) -> None:
        for copy in self._copies():
            set_transient(self._root, copy.node, ATTRIBUTE, None)

    def _copies(self) -> list[Attribute]:
        with (
            ClientError.wrapping(NotConnected, Exit.NOT_CONNECTED),
            Connection.open(self._root, "attrd", program="ha") as attrd,
        ):
            return query(attrd, "", ATTRIBUTE, ASK_TIMEOUT_MS)
