# SPDX-License-Identifier: GPL-2.0-or-later
"""A fake of `ha.stonith.io` and its runners, whose fence agents operate the power switch, or the shared disk.

A running agent outlives stonithd, and its result waits for the restarted stonithd. Not simulated: missing agents, and
targets that a device does not know.
"""

from __future__ import annotations

from collections.abc import Callable

from msgspec import Struct

from ha.lib.sbd.model import Daemon
from ha.runner.model import Adopted, AdoptedJob
from ha.sim.host import Host
from ha.sim.power import SwitchOutcome
from ha.sim.process import Process
from ha.sim.world import Service, World
from ha.stonith.model.execution import (
    FAILURE,
    STATUS_OFF,
    SUCCESS,
    AdoptFenceAgents,
    AwaitFenceAgent,
    DropFenceJob,
    FenceAgentResult,
    FenceDone,
    FenceMetadata,
    KeepFenceRecord,
    KillFenceAgent,
    ReadFenceMetadata,
    RunFenceAgent,
)
from ha.stonith.model.sbd import FindSbdWatchers, SbdWatchers
from ha.stonith.model.sbd_slot import ReadSbdSlotName
from ha.stonith.model.sbd_timeout import ReadSbdMsgwait

MEMORY = "fence spool"
SBD_DISKS = "sbd disks"
"""The key in `Host.memory` for the set of disks that the node's sbd watches."""
SBD_MSGWAIT_S = 10
AGENT = "fence_switch"
STORAGE_AGENT = "fence_disk"
"""The only agent that fences through storage. Every other one cuts the power."""
PARAMETERS = ("action", "plug", "port", "nodename", "ip", "username", "password")
ACTIONS = ("on", "off", "reboot", "status", "list", "monitor", "metadata")


class Job(Struct):
    request: RunFenceAgent
    result: FenceAgentResult | None = None
    waiting: Callable[[FenceAgentResult], None] | None = None

    def end(self, result: FenceAgentResult) -> None:
        if self.result is None:
            self.result = result
            if self.waiting is not None:
                self.waiting(result)


class Spool(Struct):
    records: dict[str, bytes] = {}
    jobs: dict[str, Job] = {}


def spool(host: Host) -> Spool:
    found = host.memory.setdefault(MEMORY, Spool())
    assert isinstance(found, Spool)
    return found


def serve(world: World, process: Process, operation: str, request: object) -> None:
    found = spool(process.host)
    match request:
        case RunFenceAgent():
            _run(world, process, operation, request)
        case AwaitFenceAgent():
            _await(process, operation, request)
        case KillFenceAgent():
            if request.job in found.jobs:
                found.jobs[request.job].end(FenceAgentResult(ok=False, rc=FAILURE, fate="error", reason="killed"))
            process.finish(operation, FenceDone())
        case DropFenceJob():
            found.jobs.pop(request.job, None)
            process.finish(operation, FenceDone())
        case KeepFenceRecord():
            found.records[request.name] = request.data
            found.jobs.pop(request.drop, None)
            process.finish(operation, FenceDone())
        case AdoptFenceAgents():
            jobs = tuple(AdoptedJob(job=job, ticket=j.request.ticket) for job, j in sorted(found.jobs.items()))
            process.finish(operation, Adopted(records=dict(sorted(found.records.items())), jobs=jobs))
        case ReadFenceMetadata():
            process.finish(operation, FenceMetadata(parameters=PARAMETERS, actions=ACTIONS))
        case FindSbdWatchers():
            disks = process.host.memory.get(SBD_DISKS, frozenset())
            assert isinstance(disks, frozenset)
            slots = frozenset((disk, 0) for disk in disks)
            process.finish(operation, SbdWatchers(Daemon(watched=disks, slots=slots)))
        case ReadSbdSlotName():
            process.finish(operation, process.host.name)
        case ReadSbdMsgwait():
            process.finish(operation, SBD_MSGWAIT_S)
        case _:
            raise AssertionError(f"no request of stonithd: {request!r}")


def _run(world: World, process: Process, operation: str, request: RunFenceAgent) -> None:
    found = spool(process.host)
    assert request.job not in found.jobs, f"{process!r} orders the fence job {request.job} twice"
    job = Job(request, waiting=lambda result: process.finish(operation, result))
    found.jobs[request.job] = job
    target = request.options.get("plug") or request.options.get("port") or request.target
    if request.action in ("on", "off", "reboot"):
        world.switch.fence(
            process.host, target, request.action, request.timeout_ms, lambda o: job.end(_result(o)),
            uses_storage=request.agent == STORAGE_AGENT,
        )  # fmt: skip
    else:
        if request.action == "status" and target in world.computers:
            world.switch.status(
                process.host, target, request.timeout_ms, lambda o, is_on: job.end(_power(world, o, target, is_on))
            )
            return
        output = "".join(f"{name},\n" for name in world.computers) if request.action == "list" else ""
        call = world.switch.list_outlets if request.action == "list" else world.switch.monitor
        call(process.host, request.timeout_ms, lambda outcome: job.end(_result(outcome, output)))


def _result(outcome: SwitchOutcome, output: str = "") -> FenceAgentResult:
    if outcome.ok:
        return FenceAgentResult(ok=True, rc=SUCCESS, output=output, exec_ms=outcome.exec_ms)
    fate, reason = ("timeout", "the agent timed out") if outcome.timed_out else ("done", "the switch refused")
    return FenceAgentResult(ok=False, rc=FAILURE, fate=fate, reason=reason, exec_ms=outcome.exec_ms)  # type: ignore[arg-type]


def _power(world: World, outcome: SwitchOutcome, target: str, is_on: bool) -> FenceAgentResult:
    if outcome.ok:
        world.switch.tested.add(target)
    if not outcome.ok or is_on:
        return _result(outcome)
    return FenceAgentResult(ok=False, rc=STATUS_OFF, reason="Status: OFF", exec_ms=outcome.exec_ms)


def _await(process: Process, operation: str, request: AwaitFenceAgent) -> None:
    job = spool(process.host).jobs.get(request.job)
    if job is None:
        process.finish(operation, FenceAgentResult(ok=False, rc=FAILURE, fate="revoked"))
    elif job.result is not None:
        process.finish(operation, job.result)
    else:
        job.waiting = lambda result: process.finish(operation, result)


REQUESTS: tuple[type, ...] = (
    RunFenceAgent, AwaitFenceAgent, KillFenceAgent, DropFenceJob, KeepFenceRecord, AdoptFenceAgents, ReadFenceMetadata,
    FindSbdWatchers,
    ReadSbdMsgwait,
    ReadSbdSlotName,
)  # fmt: skip

SERVICES: dict[type, Service] = dict.fromkeys(REQUESTS, serve)
