# SPDX-License-Identifier: GPL-2.0-or-later
"""The I/O requests of stonithd's core (effects Fence and Execute), and their outcomes (event Finished).

    RunFenceAgent, AwaitFenceAgent -> FenceAgentResult
    KillFenceAgent, DropFenceJob   -> FenceDone
    KeepFenceRecord                -> FenceDone or OSError
    AdoptFenceAgents               -> Adopted
    ReadFenceMetadata              -> FenceMetadata

A call that switches power is a Fence effect. `ha.stonith.io` executes the requests with real agents, and the simulator
with its power switch. Jobs and records survive a restart of stonithd, but not a reboot.
"""

from __future__ import annotations

from typing import Literal

import msgspec

SUCCESS = 0
FAILURE = 1
STATUS_OFF = 2
"""The exit code with which a fence agent's action `status` reports that the target is off."""


class RunFenceAgent(msgspec.Struct, frozen=True, kw_only=True):
    """Run `agent` with `action` and `options` on its standard input, one `name=value` a line.

    `target` is "" for list and monitor. A job id is never reused.
    """

    job: str
    device: str
    agent: str
    action: str
    target: str
    options: dict[str, str]
    timeout_ms: int
    ticket: bytes = b""


class AwaitFenceAgent(msgspec.Struct, frozen=True, kw_only=True):
    """Wait for a job that the previous stonithd requested.

    If no runner has started it, it is revoked and never runs.
    """

    job: str


class FenceAgentResult(msgspec.Struct, frozen=True, kw_only=True):
    """The result of one fence agent call."""

    ok: bool
    """The agent exited with code 0."""
    rc: int = 0
    fate: Literal["done", "timeout", "not installed", "no secrets", "error", "revoked", "unable", "refused"] = "done"
    """How the call ended. "done" means that the agent exited by itself, with any code. "unable" means that it was not
    called, because the device does not have the target, and "refused" that this node may no longer fence."""
    reason: str = ""
    output: str = ""
    exec_ms: int = 0
    printed_nothing: bool = False
    """The agent has failed without any output."""
    is_own_error: bool = False
    """The failure is that of stonithd or its runner, and shows nothing about the device."""

    @property
    def shows_power_off(self) -> bool:
        """True if this is the answer "off" to the action status."""
        return (self.fate, self.rc) == ("done", STATUS_OFF)


class KillFenceAgent(msgspec.Struct, frozen=True, kw_only=True):
    job: str


class DropFenceJob(msgspec.Struct, frozen=True, kw_only=True):
    """Delete a finished job from the spool."""

    job: str


class KeepFenceRecord(msgspec.Struct, frozen=True, kw_only=True):
    """Replace the record `name`, then delete the finished job `drop`, if one is given."""

    name: str
    data: bytes
    drop: str = ""


class FenceDone(msgspec.Struct, frozen=True):
    pass


class AdoptFenceAgents(msgspec.Struct, frozen=True):
    """Return the records and jobs that earlier stonithd processes have left since this machine booted."""


class ReadFenceMetadata(msgspec.Struct, frozen=True):
    agent: str


class FenceMetadata(msgspec.Struct, frozen=True, kw_only=True):
    """The parameter and action names from an agent's metadata, or the `reason` why it could not be read.

    `unfences` and `on_target` are as in `ha.stonith.model.agent_metadata.AgentDescription`.
    """

    parameters: tuple[str, ...] = ()
    actions: tuple[str, ...] = ()
    unfences: bool = False
    on_target: bool = False
    reason: str = ""
