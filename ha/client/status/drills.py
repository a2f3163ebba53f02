# SPDX-License-Identifier: GPL-2.0-or-later
"""The shared record of the resource drills (`ha.client.drill`), and the warnings that follow from it.

A resource that has not been drilled yet adds nothing to the status, because its drill follows within seconds.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Mapping

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from ha.attrd.model import VALUE_LIMIT
from ha.cib.language.node_names import node_key
from ha.cib.language.options import ClusterOptions
from ha.cib.language.preflight import ATTRIBUTES
from ha.client.check import shared_result
from ha.client.check.shared_result import NodeCheck
from ha.client.errors import ClientError
from ha.client.problems import Problem, Unchecked, not_checked
from ha.client.source import roll_record, shared_records
from ha.client.source.member_reports import MemberReport
from ha.client.source.optional import ANSWER_TIMEOUT_MS
from ha.client.status.model import Finding
from ha.config.name_lists import listed
from ha.lib.masking import mask_value
from ha.pe import view
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.pe.model.roles import Role, parse_role
from ha.root import Root

OWNER, NAME = "#readiness", "resource-drill"
OPTION = ClusterOptions.resource_drill_interval_ms.name
EARLIER_RELEASE = "it runs an earlier release"
"""It must keep its words, because release 0.4.0 recognises it in the record."""
NEEDS_UPGRADE, UNANSWERED = "drill-needs-upgrade", "drill-unanswered"
INCOMPLETE = "drill-incomplete"
"""It stands for what release 0.4.0 has reported without a code."""
EXCUSED = "drill-excused"
"""For a test that cannot tell on this standby. No repair ends that, so it is not repeated, and readiness ignores it."""
IN_ROLL = "drill-in-roll"
NO_PRIMARY = "drill-no-primary"
UNCHECKED_CODES = NEEDS_UPGRADE, UNANSWERED, INCOMPLETE, EXCUSED, IN_ROLL, NO_PRIMARY
MISSING_AGENT = "agent"
MIN_INTERVAL_S = 10
GRACE_S = 1_800
"""How late a drill may be. It can wait for a busy cluster, and then take some minutes."""
_ENDED_BY_A_START = frozenset(
    {MISSING_AGENT, "unit-unusable", "program-missing", "file-missing", "validation-failed", "port-taken"}
)
"""The problems that a successful start on the node disproves."""
FAILS_START = _ENDED_BY_A_START | {"preflight-failed"}
"""The problems with which a start on the node would fail. All others may be harmless, or strike later."""
_NEED_A_STANDBY = frozenset({
    "account-differs", "certificate-expired", "configuration-differs", "memory-too-small", "package-differs",
    "port-blocked",
})  # fmt: skip
"""The differences from the node with the running resource. They end when the resource moves to their node."""


class Found(Struct, frozen=True, omit_defaults=True):
    resource: str
    """It is "" for a finding about the node itself, which release 0.4.0 ignores."""
    node: str
    """It is "" for one about all nodes."""
    definition: str
    """The result of `definition_of` for the resource that was drilled."""
    was_running: bool
    at_s: int
    finding: Problem | str
    """A sentence is that of `unchecked`. Release 0.4.0 reads and writes only this field."""
    unchecked: Unchecked | None = None

    @property
    def coded(self) -> Finding:
        """The finding with its code, whichever release has stored it."""
        if isinstance(self.finding, Problem):
            return self.finding
        return self.unchecked or not_checked(INCOMPLETE, [self.resource, self.node], self.finding)


class Record(Struct, frozen=True, omit_defaults=True):
    findings: tuple[Found, ...] = ()
    gaps: dict[str, str] = {}
    """Why each of these nodes could not be drilled."""
    gap_codes: dict[str, str] = {}
    """The code of each of `gaps`. Release 0.4.0 stores none."""
    excused: dict[str, tuple[str, ...]] = {}
    """For each resource: the nodes on which one of its tests could not tell."""
    drilled_at_s: int = 0
    """When all resources were last drilled."""

    # What only the DC's schedule needs:
    interval_s: int = 0
    stamp: str = ""
    """The versions of the configuration and of the membership for which the schedule was made."""
    done: tuple[str, ...] = ()
    """The digests of the tasks that have a result."""
    retry_at_s: int = 0
    next_validation: str = ""
    """The resource at which the budget for validate-all has ended."""

    def code_of_gap(self, node: str) -> str:
        """Return the code for a node in `gaps`, whichever release has stored it."""
        return self.gap_codes.get(node) or (NEEDS_UPGRADE if self.gaps[node] == EARLIER_RELEASE else UNANSWERED)


def load(root: Root) -> Record | None:
    """Return the record, or None if there is none. The next drill replaces a damaged one. Raises ClientError."""
    return shared_records.load(root, OWNER, NAME, Record)


def load_unrepaired(root: Root) -> Record | None:
    """Return the record without the missing agents that a node has found since. Raises ClientError."""
    record = load(root)
    if record is None or all(each.coded.code != MISSING_AGENT for each in record.findings):
        return record
    return without_repaired(record, shared_result.load(root))


def without_repaired(record: Record, checks: Mapping[str, NodeCheck]) -> Record:
    """Drop a missing agent if the node's later configuration check, which sees a repair within seconds, misses none."""

    def is_repaired(found: Found) -> bool:
        check = checks.get(node_key(found.node))
        if found.coded.code != MISSING_AGENT or check is None or check.checked_at_s < found.at_s:
            return False
        return all(each.code != MISSING_AGENT for each in check.findings)

    return replace(record, findings=tuple(each for each in record.findings if not is_repaired(each)))


def store(root: Root, record: Record) -> None:
    """Store the record, with as many of its findings as fit into an attribute. Raises ClientError."""
    while len(shared_records.encode(record)) > VALUE_LIMIT and len(record.excused) > 1:
        record = replace(record, excused=dict(list(record.excused.items())[: len(record.excused) // 2]))
    while len(shared_records.encode(record)) > VALUE_LIMIT and len(record.findings) > 1:
        record = replace(record, findings=record.findings[: len(record.findings) // 2])
    shared_records.store(root, OWNER, NAME, record, 5 * ANSWER_TIMEOUT_MS)


def read_findings(root: Root, cluster: Cluster, reports: Mapping[str, MemberReport]) -> list[Finding]:
    """Return the result of `drill_findings` for the stored record."""
    settled_s = min((each.report.view_age_ms for each in reports.values() if each.report), default=0) // 1000
    try:
        return list(drill_findings(cluster, load_unrepaired(root), settled_s))
    except ClientError as error:
        text = f"the result of the resource drill cannot be read: {error}"
        return [not_checked("drill-unreadable", (), text)] if interval_s(cluster) else []


def current_findings(cluster: Cluster, record: Record | None) -> Iterator[Found]:
    """Yield the record's findings that still hold in a cluster that has not been scheduled."""
    if record is None or not record.findings:
        return
    instances, is_repeated = instances_by_id(cluster), bool(interval_s(cluster))
    for each in record.findings:
        # Where the drill is off, a DC of an earlier release would never end a warning.
        is_recent = isinstance(each.coded, Problem) and cluster.now - each.at_s < GRACE_S
        if each.resource:
            holds = _still_holds(each, instances.get(each.resource, []), cluster.node(each.node))
        else:
            holds = all(_is_drilled(cluster.node(name)) for name in each.coded.subjects if cluster.node(name))
        if holds and (is_repeated or is_recent) and (each.coded.code != IN_ROLL or is_rolling(cluster)):
            yield each


def drill_findings(cluster: Cluster, record: Record | None, settled_s: int) -> Iterator[Finding]:
    """Yield the findings that still hold, and what was not checked. `settled_s` is the age of the membership."""
    record, interval = record or Record(), interval_s(cluster)
    for each in current_findings(cluster, record):
        yield replace(each.coded, checked_at_s=each.at_s) if isinstance(each.coded, Problem) else each.coded
    if sum(not node.is_remote_kind for node in cluster.nodes) < 2:
        return
    if not interval:
        remedy = f"to turn it on: ha option set {OPTION}=1h"
        yield not_checked("drill-off", (), f"the standbys are not examined, because the drill is off; {remedy}")
        return
    yield from _excuses(cluster, record)
    for name, reason in record.gaps.items():
        if _is_drilled(cluster.node(name)):
            yield not_checked(record.code_of_gap(name), [name], f"the resource drill has left out {name}: {reason}")
    if (cluster.now - record.drilled_at_s - interval if record.drilled_at_s else settled_s) > GRACE_S:
        text = "the resource drill is overdue; to run it now: ha resource drill"
        yield not_checked("drill-overdue", (), text)


def _excuses(cluster: Cluster, record: Record) -> Iterator[Unchecked]:
    """Yield one item for each node on which tests could not tell."""
    instances = instances_by_id(cluster) if record.excused else {}
    watched = [name for name in record.excused if name in instances and not why_unwatched(instances[name])]
    for node in filter(_is_drilled, cluster.nodes):
        if names := [name for name in watched if node.name in record.excused[name]]:
            text = f"the drill cannot test all of {listed(names)} on {node.name}; for the reasons: ha resource drill"
            yield not_checked(EXCUSED, [node.name], text, among=names)


def instances_by_id(cluster: Cluster) -> dict[str, list[Resource]]:
    """Return the instances of each primitive that is configured outside a bundle."""
    instances: dict[str, list[Resource]] = {}
    for each in view.primitives(cluster.resources):
        if not each.removed and not each.is_bundled:
            instances.setdefault(each.xml_id, []).append(each)
    return instances


def _still_holds(found: Found, instances: list[Resource], node: Node | None) -> bool:
    if not instances or not _is_drilled(node) or why_unwatched(instances):
        return False
    is_running = any(node in each.active and not (each.failed or each.pending_action == "start") for each in instances)
    if is_running and not found.was_running and found.coded.code in _ENDED_BY_A_START | _NEED_A_STANDBY:
        return False
    primaries = [place for each in instances if each.orig_role is Role.PROMOTED for place in each.active]
    if found.coded.code == "replica-differs" and node in primaries:
        return False  # that node is the reference now
    if found.coded.code == NO_PRIMARY and any(map(_is_drilled, primaries)):
        return False
    return definition_of(instances[0]) == found.definition


def _is_drilled(node: Node | None) -> bool:
    return node is not None and view.is_there(node) and not node.maintenance


def is_rolling(cluster: Cluster) -> bool:
    """Return True while a roll is unfinished, so that the nodes' software differs on purpose."""
    return any(node.attributes.get(roll_record.ATTRIBUTE) for node in cluster.nodes)


def interval_s(cluster: Cluster) -> int:
    """Return the time between two drills of all resources, or 0 if they are off."""
    interval_ms = cluster.options.resource_drill_interval_ms
    return max(MIN_INTERVAL_S, interval_ms // 1000) if interval_ms else 0


def why_unwatched(instances: list[Resource]) -> str:
    """Return why the cluster would not move a primitive after a failure, or ""."""
    if parse_role(instances[0].meta.get("target-role")) is Role.STOPPED:
        return "it is disabled"
    return "" if any(each.managed for each in instances) else "it is unmanaged, blocked or in maintenance"


def definition_of(part: Resource) -> str:
    """Return a digest of a primitive's agent, parameters and preflight. It covers no secret."""
    holders = (part.xml, *part.orig_xml.iterancestors("group", "clone", "master"))
    pairs = [pair for each in holders for pair in each.iterfind("instance_attributes/nvpair")]
    pairs += (x for x in part.xml.iterfind("meta_attributes/nvpair") if x.get("name") in ATTRIBUTES.values())
    values = [(name := each.get("name", ""), mask_value(name, each.get("value", ""))) for each in pairs]
    return short_digest(part.xml_id, part.agent, sorted(values))


def short_digest(*values: object) -> str:
    return hashlib.sha256(msgspec.json.encode(values)).hexdigest()[:8]
