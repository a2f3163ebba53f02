# SPDX-License-Identifier: GPL-2.0-or-later
"""The messages between the crmd and the pengine, which has no other client."""

from __future__ import annotations

import msgspec

import ha.lib.machine


class Message(ha.lib.machine.Message, frozen=True, kw_only=True, tag=lambda name: f"pe.{name}"):
    """The base class of the pengine's messages."""


class Schedule(Message, frozen=True, kw_only=True):
    """Asks the pengine to schedule the CIB that is published in shared memory as `generation`.

    `now_s` is the Unix time for date rules. The answer is `Scheduled`. A newer request cancels an unanswered older one.
    """

    request_id: int
    generation: int
    now_s: int


class UnitRule(msgspec.Struct, frozen=True, kw_only=True):
    """What the configuration says about a resource that is a systemd unit, or may be one (`ha.pe.unit_rules`)."""

    resource_id: str
    agent_type: str
    guarded_on: tuple[str, ...] = ()
    unmanaged_on: tuple[str, ...] = ()
    """Those of `guarded_on` on which the cluster leaves it to the operator."""
    group: str = ""
    """The id of its group, if that is ordered and colocated."""


class Scheduled(Message, frozen=True, kw_only=True):
    """The pengine's answer to `Schedule`: a transition graph or an error."""

    request_id: int
    generation: int
    graph: str = ""
    """The transition graph in Pacemaker's XML format. It has no synapses if there is nothing to do."""
    error: str = ""
    """Why there is no graph: the CIB cannot be scheduled, or its generation is no longer available."""
    saved_as: str = ""
    """The path of the file in which the input was saved for replay."""
    recheck_at_s: int = 0
    """The Unix time at which to run the scheduler again even if the CIB is unchanged. 0 means never."""
    took_ms: int = 0
    fencings: dict[str, str] = {}
    """The reason for each node that is to be fenced, by node name."""
    is_too_new: bool = False
    """The CIB was refused because a later release wrote it."""
    units: tuple[UnitRule, ...] = ()
