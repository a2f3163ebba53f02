# SPDX-License-Identifier: GPL-2.0-or-later
"""The state that ccm keeps on disk on corosync."""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

from ha.ccm.model import StateError
from ha.ccm.model import state as default_layer
from ha.ccm.msg import Ended, View

STATE_NAME = default_layer.COROSYNC_STATE_NAME


class State(msgspec.Struct, frozen=True, kw_only=True):
    """The field names are stored on disk. `wire.Standing` describes those that it shares."""

    format: int = 1
    promised: int = 0
    """No view with this number or a lower one may be accepted."""
    last_quorum: tuple[str, ...] = ()
    claim: default_layer.Claim = "lasting"
    """Applies while `last_quorum` is this node alone."""

    # The rest is valid for one incarnation.
    life: str = ""
    boot: str = ""
    view: View | None = None
    evicted: bool = False
    """This node has had a view in this boot, and has lost it."""
    needs_proof: bool = False
    """This node has not had quorum since it started as the last man standing."""
    is_leaving: bool = False
    """The crmd has reported that no resource runs, and the other nodes may know."""
    complete: bool = False
    without: tuple[str, ...] = ()
    known: dict[str, str] = {}
    """The latest incarnation of each node with which this one has accepted a view."""
    leaving: dict[str, str] = {}
    """The incarnations of other nodes that have announced that they run no resource."""
    ended: dict[str, Ended] = {}


_decoder = msgspec.json.Decoder(State)


def encode(state: State) -> bytes:
    return msgspec.json.encode(state)


def load(persisted: Mapping[str, bytes]) -> State:
    """Return the state of the previous run, or a new one. Raises StateError if it cannot be read."""
    try:
        state = _decoder.decode(persisted.get(STATE_NAME, b"{}"))
    except (msgspec.MsgspecError, UnicodeDecodeError) as error:
        raise StateError(str(error)) from error
    if state.format != 1:
        raise StateError(f"unsupported format {state.format}: expected 1")
    # The CIB ranks its copies by view, so the numbers go on from those of the default layer if that has run since.
    promised = default_layer.load(persisted).promised
    return State(promised=promised) if promised > state.promised else state
