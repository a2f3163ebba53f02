# SPDX-License-Identifier: GPL-2.0-or-later
"""The state that ccm keeps on disk, with its encoding and size limit."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Literal, TypeAlias

import msgspec
from msgspec.structs import replace

from ha.ccm.msg import Change, Ended, NodeList, Propose, View, ViewId

STATE_NAME = "membership"
"""The name under which the state is persisted."""

COROSYNC_STATE_NAME = "corosync-membership"
"""The state of ccm on corosync. Each layer continues the view numbers of the other, by which the CIB is ranked."""

STATE_LIMIT_BYTES = 1 << 20
"""A larger record is rejected as invalid. 256 members with evidence need about 150 KB."""

Claim: TypeAlias = Literal["lasting", "withdrawing", "this boot"]
"""Whether having had quorum alone counts after a boot (`ha.ccm.core.last_man`). Only "lasting" does, and only with
"this boot" is it certain that the disk does not say so."""


def refusal_text(node: str, peer: str) -> str:
    return (
        f"{peer} cannot join until {node} can write to its disk, which still allows {node} to start alone after a "
        "reboot. Resources keep running here"
    )


class State(msgspec.Struct, frozen=True, kw_only=True):
    """ccm's durable state. The field names are stored on disk."""

    format: int = 1
    starts: int = 0
    """How many times this worker has started."""
    life: str = ""
    """This node's incarnation, which began in the boot `boot`."""
    boot: str = ""
    returned_in: int = 0
    """The value of `NodeStatus.returned_in` in this incarnation."""
    promised: int = 0
    """No proposal with this instance or a lower one may be accepted."""
    promise: Propose | None = None
    """The proposal that was accepted last, unless it has become void."""
    view: View | None = None
    """The view that this node holds."""
    base: View | None = None
    """The latest view with quorum that this node held in this incarnation."""
    evicted: bool = False
    """There is no view because this node was evicted."""
    ended: dict[str, Ended] = {}
    """The incarnations of other nodes that are known to have ended."""
    synchronized: ViewId | None = None
    """Only with a tie-breaker: the latest view with quorum whose CIB this node has had."""
    complete: bool = False
    """For two nodes: both were members together in this incarnation, and this one has had the peer's CIB since."""
    complete_in: int = 0
    """For two nodes: the heartbeat generation under which this worker was stopped while `complete` was True."""
    last_man: bool = False
    """For two nodes: this one had quorum alone with the whole CIB, so it may start alone again, and its peer may not.
    """
    needs_proof: bool = False
    """`last_man` dates from an earlier incarnation, and an operator may have let the peer go on since."""
    claim: Claim = "lasting"
    nodes: NodeList | None = None
    """The node list that was agreed last. None while that of ha.cf applies."""
    change: Change | None = None
    """A node list change that this node has accepted, and that may have been decided."""
    is_change_final: bool = False
    """This node, its coordinator, is about to decide `change`, and so can no longer withdraw it."""


class StateError(ValueError):
    """The saved state cannot be read. The text gives the cause."""


_decoder = msgspec.json.Decoder(State)


def encode(state: State) -> bytes:
    return msgspec.json.encode(state)


def decode(data: bytes) -> State:
    """Parse the saved state. Raises StateError if it is too long, malformed or of an unknown format version."""
    if len(data) > STATE_LIMIT_BYTES:
        raise StateError(f"{len(data)} bytes, limit {STATE_LIMIT_BYTES}")
    try:
        state = _decoder.decode(data)
    except (msgspec.MsgspecError, UnicodeDecodeError) as error:
        raise StateError(str(error)) from error
    if state.format != 1:
        raise StateError(f"unsupported format {state.format}: expected 1")
    return state


class _Numbered(msgspec.Struct):
    promised: int = 0


def _promised_on_corosync(persisted: Mapping[str, bytes]) -> int:
    try:
        return msgspec.json.decode(persisted.get(COROSYNC_STATE_NAME, b"{}"), type=_Numbered).promised
    except (msgspec.MsgspecError, UnicodeDecodeError) as error:
        raise StateError(f"{COROSYNC_STATE_NAME}: {error}") from error


def load(persisted: Mapping[str, bytes]) -> State:
    """Return the state that an earlier run persisted, or a new one if there is none.

    Raises StateError like `decode`.
    """
    data = persisted.get(STATE_NAME)
    state = State() if data is None else decode(data)
    if (promised := _promised_on_corosync(persisted)) > state.promised:
        return State(starts=state.starts, promised=promised, nodes=state.nodes)
    if state.base is None and state.view is not None and state.view.quorate:
        return replace(state, base=state.view)  # saved by a release without tie-breakers
    return state
