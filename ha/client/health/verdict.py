# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides a health check. Each function returns the cause of a "no", or "" for a "yes"."""

from __future__ import annotations

from collections.abc import Iterable

from ha.ccm.msg import View
from ha.cib.msg import Version
from ha.client.health.model import Answers, Evidence, Part, Placement, Silent
from ha.client.source.names import unknown_name
from ha.crm.msg import State
from ha.haresources.msg import Holding

_DC_AT_WORK = ("S_POLICY_ENGINE", "S_TRANSITION_ENGINE", "S_IDLE")
_NOT_JOINED = ("S_STARTING", "S_PENDING", "S_ELECTION", "S_STOPPING", "S_TERMINATE")


def is_confirmed(view: View, own: State, witnesses: Iterable[State]) -> bool:
    """Return True if all members, or a majority of the votes, are in this node's view.

    A thawed node still holds its old view for a moment; the other members have left it. A crmd of release 0.1.0 does
    not name its view, so its DC has to be the same.
    """
    agreeing = {own.node} | {
        each.node for each in witnesses if each.fsm and (each.view == view.id if each.view else each.dc == own.dc)
    }
    return agreeing >= set(view.names()) or view.has_majority(agreeing)


def admission(answers: Answers) -> object:
    """Return a value that changes whenever this node may have missed changes: it has rejoined, or has no quorum."""
    view = answers.membership.view
    if view is None:
        return None
    return [each for each in view.members if each.node == answers.crmd.node], None if view.quorate else view.id


def dc_version(answers: Answers) -> Version | None:
    """Return the version of the DC's CIB, if the DC has answered and has merged the state of all members.

    A survivor has no other member, and may begin its work as the DC only after it has fenced its peer.
    """
    view = answers.membership.view
    for each in (answers.crmd, *answers.witnesses):
        is_at_work = view is not None and (each.fsm in _DC_AT_WORK or view.is_survivor) and each.view in (None, view.id)
        if each.node == answers.crmd.dc and is_at_work:
            return each.version
    return None


def node_objection(evidence: Evidence, placement: Placement | None) -> str:
    """Return why this node must not get requests. `placement` is None without an up-to-date CIB."""
    if isinstance(evidence, Silent):
        return evidence.cause
    if isinstance(evidence, Holding):
        return ""
    view, crmd = evidence.membership.view, evidence.crmd
    if view is None:
        return "this node is not a member of the cluster"
    if evidence.membership.event == "NOT_PRIMARY":
        return "the membership is changing: this node has lost contact with a member"
    keeps_resources = view.is_survivor and placement and (placement.is_survivor or placement.would_survive)
    if not (view.quorate or keeps_resources or (placement and placement.ignores_quorum)):
        return "this node has no quorum"
    if crmd.fsm in _NOT_JOINED or not crmd.dc or crmd.view not in (None, view.id):
        return f"this node follows no DC: its crmd is in state {crmd.fsm}"
    needs_no_witness = placement and placement.would_survive and not any(each.fsm for each in evidence.witnesses)
    if not (needs_no_witness or is_confirmed(view, crmd, evidence.witnesses)):
        return "too few members confirm that this node is in the cluster"
    return "this node has no up-to-date CIB yet" if placement is None else placement.objection


def resource_objection(evidence: Evidence, placement: Placement | None, resource: str, *, promoted: bool) -> str:
    """Return why this node must not get the requests for a resource. Raises ClientError (105) for an unknown id.

    All members of a group must run. In a promoted group, at least one must be promoted.
    """
    if objection := node_objection(evidence, placement):
        return objection
    if isinstance(evidence, Holding):
        return _group_objection(evidence, resource, promoted)
    assert isinstance(evidence, Answers)
    assert placement is not None
    if resource not in placement.resources:
        raise unknown_name("resource", resource, placement.resources)
    parts = placement.resources[resource]
    if not parts:
        return f"{resource} has no instance that could run on this node"
    for part in parts:
        states = _states(evidence, part)
        if not states & {"started", "promoting", "promoted"}:
            return f"{part.id} is {min(states, default='not running')} on this node"
        if part.objection:
            return part.objection
    confirmed = (part for part in parts if part.is_in_container or "promoted" in _states(evidence, part))
    if promoted and not any(part.is_promoted for part in confirmed):
        return f"{resource} is not promoted on this node"
    return ""


def _states(answers: Answers, part: Part) -> set[str]:
    return {answers.activities[name] for name in part.instances if name in answers.activities}


def _group_objection(holding: Holding, key: str, promoted: bool) -> str:
    states = {group.key: group.state for group in holding.groups}
    if key not in states:
        raise unknown_name("resource", key, states)
    if states[key] != "running":
        return f"{key} is {states[key]} on this node"
    return f"{key} is not promoted: haresources mode has no roles" if promoted else ""
