# SPDX-License-Identifier: GPL-2.0-or-later
"""Why a resource runs where it does, or not at all, and which change would bring it to another node."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection
from datetime import datetime
from itertools import pairwise
from typing import Literal

from lxml import etree
from msgspec import Struct
from msgspec.structs import replace

from ha.cib.language.values import integer
from ha.client import history
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.plan.model import PlanError, configured_name
from ha.client.source.cib import read_cib
from ha.client.source.waits import dc_waits
from ha.client.status.known_state import as_far_as_known
from ha.config.name_lists import listed
from ha.config.spelling import did_you_mean, nearest
from ha.pe.explain import account
from ha.pe.explain.causes import Cause, root_causes, sentence
from ha.pe.explain.order_cycles import order_cycles
from ha.pe.explain.recorded_run import Judgement, judge, planned_nodes, present, reaches
from ha.pe.explain.search import LIMIT_S, Found, OutOfTime, Search
from ha.pe.explain.trials import Trials
from ha.pe.io.collector import paused_collector
from ha.pe.model.cluster import FailedOperation, Node, Resource
from ha.pe.model.document import CibError
from ha.pe.view import primitives
from ha.root import Root

MAX_SEARCHED_NODES = 8
"""In a cluster with more nodes, suggestions are computed only for a node that the caller names."""
MAX_UNDONE_CHANGES = 5
"""How many of the newest changes are undone on a copy of the CIB."""
FAILS_WITHIN_S = 900
"""A failure that follows a change by more than this is not blamed on it."""
CLOCK_SKEW_S = 5
_OF_FAILURES = ("operation-failed", "agent", "failed-too-often")

SearchResult = Literal["skipped", "found", "nothing", "timeout"]


class Suggestion(Struct, frozen=True):
    """A change that brings the resource to a node. It was tried on a copy of the CIB."""

    text: str
    commands: tuple[str, ...]
    side_effects: tuple[str, ...]
    """Other resources that would move."""


class NodeVerdict(Struct, frozen=True):
    """Why the resource is going to run on one node, or why not."""

    node: str
    chosen: bool
    reason: str
    scores: tuple[account.ScoreTerm, ...]
    failures: tuple[str, ...]
    search: SearchResult = "skipped"
    suggestions: tuple[Suggestion, ...] = ()
    """Alternatives, the smallest first."""


class Explanation(Struct, frozen=True):
    """The answer of `ha explain`."""

    resource: str
    summary: str
    runs_on: tuple[str, ...]
    will_run_on: tuple[str, ...]
    causes: tuple[Cause, ...]
    """Why the resource, or a part of it, does not run or cannot be moved. Each text is a whole sentence."""
    notes: tuple[str, ...]
    """Circumstances, planned actions and promotions."""
    nodes: tuple[NodeVerdict, ...]
    waiting: tuple[str, ...] = ()
    """What keeps the DC from being idle."""
    description: str = ""


def explain(root: Root, resource: str, node: str | None = None) -> Explanation:
    """Explain a resource of the running cluster or of CIB_file, for every node or for one. Raises ClientError."""
    cib, waiting = read_cib(root, "ha"), dc_waits(root)
    with paused_collector():  # the search collects between its trials
        judged = _judged(cib, int(time.time()))
        if (known := as_far_as_known(root, judged.cluster)) is not judged.cluster:
            judged = _judged(etree.tostring(known.document.root), known.now)
        found = _explained(judged, resource, node, time.monotonic)
        return replace(_with_recent_change(root, judged, found), waiting=waiting)


def explain_cib(
    cib: bytes, resource_id: str, node_name: str | None, now_s: int, clock: Callable[[], float] = time.monotonic
) -> Explanation:
    """Explain a resource of this CIB. `clock` limits the search for changes. Raises ClientError."""
    return _explained(_judged(cib, now_s), resource_id, node_name, clock)


def _judged(cib: bytes, now_s: int) -> Judgement:
    with ClientError.wrapping(CibError, Exit.DATA_ERROR, "the CIB cannot be used: "):
        return judge(cib, now_s)


def _explained(judged: Judgement, resource_id: str, node_name: str | None, clock: Callable[[], float]) -> Explanation:
    resource, nodes = _resource(judged, resource_id), _nodes(judged, node_name)
    if resource.is_remote_connection and node_name is None:
        nodes = [node for node in nodes if not node.is_remote_kind]
    causes = [replace(cause, text=sentence(resource_id, cause)) for cause in root_causes(judged, resource)]
    is_hopeless = judged.cluster.fencing_enabled and not judged.cluster.have_fencing
    trials = Trials(resource)
    verdicts = []
    for node in sorted(nodes, key=lambda node: not reaches(resource, node)):
        found = account.node_account(judged, resource, node)
        verdict = NodeVerdict(node.name, reaches(resource, node), found.reason, found.terms, found.failures)
        if not verdict.chosen and len(nodes) <= MAX_SEARCHED_NODES and not is_hopeless:
            verdict = _with_suggestions(verdict, Search(trials, judged, resource, node, clock))
        verdicts.append(verdict)
    circumstances = () if causes else account.circumstances(judged, resource)
    causes[:0] = _cycles(trials, resource)
    return Explanation(
        resource=resource.id,
        summary=account.whereabouts(judged, resource),
        runs_on=tuple(present(resource)),
        will_run_on=tuple(planned_nodes(judged.cluster, resource)),
        causes=tuple(causes),
        notes=(*circumstances, *account.planned(judged, resource), *account.promotions(judged, resource)),
        nodes=tuple(verdicts),
        description=resource.xml.get("description") or "",
    )


def _cycles(trials: Trials, resource: Resource) -> list[Cause]:
    """Return the order cycles that contain the resource, or any part of its group, clone or bundle."""
    own = {each.get("id") for each in resource.outermost.xml.iter()}
    configuration = trials.related_cib().find("configuration")
    assert configuration is not None
    cycles = (each for each in order_cycles(configuration) if own.intersection(each.resources))
    return [Cause(each.text, each.remedy, "order-cycle", tuple(sorted(each.constraints))) for each in cycles]


def _resource(judged: Judgement, name: str) -> Resource:
    """Return the resource with this name. For the id of a cloned resource, return its clone or bundle."""
    parts = list(primitives(judged.cluster.resources))
    for part in parts:
        is_named = name == part.xml_id or (part.parent is not None and name == part.parent.xml_id)
        if is_named and part.id != part.xml_id:
            return part.outermost
    if (resource := judged.cluster.find(name)) is not None:
        return resource
    known = {part.xml_id for part in parts} | {each.id for each in judged.cluster.resources}
    raise ClientError(Exit.NO_SUCH_OBJECT, f"resource {name!r} is not configured", did_you_mean(nearest(name, known)))


def _nodes(judged: Judgement, name: str | None) -> list[Node]:
    nodes = [node for node in judged.cluster.nodes if not node.is_bundle_node]
    if name is None:
        return nodes
    if (node := judged.cluster.node(name)) is None:
        known = " ".join(each.name for each in nodes)
        raise ClientError(Exit.NO_SUCH_OBJECT, f"node {name!r} is not known; the nodes are: {known}")
    return [node]


def _with_suggestions(verdict: NodeVerdict, search: Search) -> NodeVerdict:
    try:
        found = search.run()
        if not found and (pair := search.run_pairs()) is not None:
            found = [pair]
    except OutOfTime:
        return replace(verdict, search="timeout")
    return replace(verdict, search="found" if found else "nothing", suggestions=tuple(map(_suggestion, found)))


def _suggestion(found: Found) -> Suggestion:
    return Suggestion(found.change.words, tuple(found.change.command.strip().splitlines()), tuple(found.elsewhere))


# The change that is to blame -----------------------------------------------------------------------------------------


def _with_recent_change(root: Root, judged: Judgement, found: Explanation) -> Explanation:
    """Add the change that keeps the resource from running, if it has failed or the search has no remedy for a node."""
    failed = {each.subjects[0] for each in found.causes if each.code in _OF_FAILURES}
    is_unsolved = any(each.search in ("nothing", "timeout") for each in found.nodes)
    if not found.causes or not (failed or is_unsolved):
        return found
    parts = primitives([_resource(judged, found.resource)])
    missing = {each.xml_id for each in parts if each.top.promotable or not planned_nodes(judged.cluster, each)}
    failures = [each for (name, _), recorded in judged.failures.items() if name in failed for each in recorded]
    try:
        cause = _responsible_change(root, missing, failures)
    except ClientError as error:
        return replace(found, notes=(*found.notes, f"whether a recent change is the cause was not examined: {error}"))
    if cause is None:
        return found
    nodes = tuple(replace(each, search="skipped") if each.search == "nothing" else each for each in found.nodes)
    return replace(found, causes=(*found.causes, cause), nodes=nodes)


def _responsible_change(root: Root, missing: Collection[str], failures: Collection[FailedOperation]) -> Cause | None:
    """Return the newest change whose undoing would start or promote one of the `missing` primitives.

    `failures` are those that keep them from running. Any change of parameters makes the cluster try a failed resource
    again, so such a change counts only if a failure has followed it closely. Raises ClientError.
    """
    deadline = time.monotonic() + LIMIT_S
    for later, (change, before) in enumerate(pairwise(history.revisions(root, MAX_UNDONE_CHANGES + 1))):
        if time.monotonic() > deadline or _adds_any(change, missing):
            break
        try:
            steps = history.plan_restore(root, before.name).steps
        except PlanError:
            continue  # the restore would be refused, so it is no remedy
        gains = (step for step in steps if step.operation in ("start", "promote") and not step.is_due)
        if any(configured_name(step.resource) in missing for step in gains):
            is_to_blame = not failures or any(_follows(each, change) for each in failures)
            return _change_as_cause(change, before, later) if is_to_blame else None
    return None


def _adds_any(change: history.Revision, names: Collection[str]) -> bool:
    return any(each.action == "add" and each.name in names for each in change.differences or ())


def _follows(failure: FailedOperation, change: history.Revision) -> bool:
    if not change.time:
        return False
    failed_s = integer(failure.element.get("last-rc-change")) or 0
    return -CLOCK_SKEW_S <= failed_s - datetime.fromisoformat(change.time).timestamp() <= FAILS_WITHIN_S


def _change_as_cause(change: history.Revision, before: history.Revision, later: int) -> Cause:
    """`later` counts the changes since. The text has no values, because an earlier one may be a secret."""
    which = "a recent change" if later else "the last change"
    what = listed(str(each) for each in change.differences or ())
    text = f"this began with {which} of the configuration, number {change.name} ({what})"
    undo = "to undo it and all later changes" if later else "to undo it"
    remedy = f"see it with `ha config diff {before.name} {change.name}`; {undo}: ha config restore {before.name}"
    return Cause(text, remedy, "recent-change")
