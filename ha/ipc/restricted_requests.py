# SPDX-License-Identifier: GPL-2.0-or-later
"""Decide what logd, lrmd, crmd and stonithd answer to a user under ACLs.

Problem. These workers know resources that ACLs may hide, but have no CIB by which to filter their answers.

Rule. Such a user gets only the requests and the fields that are listed here, so a new one is closed until it is listed.
A user who may read the whole CIB gets everything but the reports of other nodes, which contain logs and earlier CIBs,
and trials and drills, which run an agent with the caller's parameters, or the caller's check.

The cib applies the ACLs itself. As in Pacemaker, stonithd and attrd accept every request of a member of haclient.
But attrd withholds the shared records, such as the forecast, which name every resource. Only root and
hacluster may write those.
"""

from __future__ import annotations

from msgspec.structs import replace

from ha.attrd.msg import Attribute, Attributes, UpdateAttribute, is_shared_record
from ha.crm.msg import AddNode, Cleanup, FailResource, FollowDrill, FollowTrial, GetState, RemoveNode, State, TryChecks
from ha.ipc.restrictions import Reach
from ha.lib.machine import Message
from ha.logd.msg import GetEvidence, GetLevels, Reopen, SetLevel
from ha.lrm.msg import GetMetadata, ListAgents
from ha.stonith.msg import DrillCheck, FencingStatus

_HIDDEN = "ACLs hide the details"
_ASK_ROOT = "run as root: ha fencing status"
_OPEN_REQUESTS: dict[str, tuple[type[Message], ...]] = {
    "logd": (GetLevels, SetLevel, Reopen),
    "lrmd": (GetMetadata, ListAgents),
    "crmd": (GetState, Cleanup, FailResource, AddNode, RemoveNode),
}


def is_open(worker: str, request: Message) -> bool:
    """Return True if every member of haclient may send this request to the worker."""
    if isinstance(request, UpdateAttribute) and _is_shared_record(request):
        return False
    return worker not in _OPEN_REQUESTS or isinstance(request, _OPEN_REQUESTS[worker])


def refusal(request: Message, reach: Reach) -> str:
    """Return why a user may not send a request that is not open, or "" if the user may."""
    if reach != "everything" and isinstance(request, GetEvidence):
        return "while enable-acl is set, only root and hacluster may read logs and reports"
    if reach != "everything" and isinstance(request, FollowTrial):
        return "while enable-acl is set, only root and hacluster may try a resource"
    if reach != "everything" and isinstance(request, TryChecks):
        return "while enable-acl is set, only root and hacluster may try a check"
    if reach != "everything" and isinstance(request, FollowDrill):
        return "while enable-acl is set, only root and hacluster may drill a resource"
    if reach != "everything" and isinstance(request, UpdateAttribute):
        return "while enable-acl is set, only root and hacluster may change the cluster's own records"
    if reach == "part of the CIB":
        return "while enable-acl is set, this request needs the right to read the whole CIB"
    return ""


def has_details(answer: Message) -> bool:
    """Return True for the answers that `without_details` reduces."""
    if isinstance(answer, Attributes):
        return any(map(_is_shared_record, answer.attributes))
    return isinstance(answer, State | FencingStatus)


def without_details(answer: Message) -> Message:
    """Return an answer for a user who may read only a part of the CIB."""
    if isinstance(answer, Attributes):
        return replace(answer, attributes=[each for each in answer.attributes if not _is_shared_record(each)])
    if isinstance(answer, State):
        return _without_resources(answer)
    return _without_agent_output(answer) if isinstance(answer, FencingStatus) else answer


def _is_shared_record(attribute: Attribute | UpdateAttribute) -> bool:
    return is_shared_record(attribute.node, attribute.name)


def _without_resources(state: State) -> State:
    return State(
        request_id=state.request_id, node=state.node, fsm=state.fsm, dc=state.dc, idle=state.idle,
        transition_id=state.transition_id, version=state.version, is_backing_off=state.is_backing_off, view=state.view,
        absence=state.absence, startup=state.startup, first_version=state.first_version,
    )  # fmt: skip


def _without_agent_output(status: FencingStatus) -> FencingStatus:
    """Keep which devices fail. Drop why, and the digests of their parameters, against which guesses can be tested."""

    def outcome(check: DrillCheck) -> DrillCheck:
        return check if check.ok else replace(check, reason=_HIDDEN, remedy=_ASK_ROOT)

    drills = [replace(each, definition="", checks=list(map(outcome, each.checks))) for each in status.drills]
    findings = [
        replace(each, what=f"a fence device has a problem: {_HIDDEN}", remedy=_ASK_ROOT) if each.device else each
        for each in status.findings
    ]
    unchecked = dict.fromkeys(status.sbd_unchecked_slots, _HIDDEN)
    return replace(status, drills=drills, findings=findings, sbd_unchecked_slots=unchecked)
