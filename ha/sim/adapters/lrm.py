# SPDX-License-Identifier: GPL-2.0-or-later
"""A fake of `ha.lrm.io` and its runners. Agents outlive lrmd, and their results wait for the restarted lrmd.

Not simulated: the output of agents, watching the processes of resources, detailed metadata, and missing agents.
The check of a resource takes no time, and a drill has no result.
"""

from __future__ import annotations

from collections.abc import Callable

from msgspec import Struct

from ha.cib.model.stop_chain import stop_order
from ha.lrm.model.execution import (
    AdoptAgents,
    AgentResult,
    AgentsFound,
    AwaitAgent,
    CheckResult,
    Done,
    DropJob,
    EvidenceKept,
    FindAgents,
    FindProcess,
    GatherEvidence,
    GuardUnits,
    KeepRecord,
    KillAgent,
    MetadataRead,
    ProcessUnknown,
    ReadMetadata,
    ReadStopOrder,
    RunAgent,
    RunAlertAgent,
    RunCheck,
    RunDrillJob,
)
from ha.lrm.msg import DrillEnded
from ha.runner.model import Adopted, AdoptedJob
from ha.sim.adapters.cib import segments
from ha.sim.agenda import MS
from ha.sim.agents import FAILED, OK, AgentCall, AgentOutcome, call_of
from ha.sim.environment import Environment
from ha.sim.host import Host
from ha.sim.process import Process
from ha.sim.world import Service, World

CLAIM_US = 1 * MS
"""The time until a runner claims a job. If lrmd dies meanwhile, the job may stay unclaimed."""

ALERT_US = 10 * MS
"""The duration of an alert agent."""

METADATA = (
    '<?xml version="1.0"?><resource-agent name="{0}" version="1.0"><version>1.1</version>'
    '<longdesc lang="en">A simulated agent.</longdesc><shortdesc lang="en">simulated</shortdesc><parameters/>'
    '<actions><action name="start" timeout="20s"/><action name="stop" timeout="20s"/>'
    '<action name="monitor" timeout="20s" interval="10s"/><action name="meta-data" timeout="5s"/></actions>'
    "</resource-agent>"
)

MEMORY = "lrm spool"


class Job(Struct):
    """An agent call in the spool. `serial` is set while the agent runs, and `result` when it has exited."""

    request: RunAgent
    began_ms: int = 0
    claimed: bool = False
    serial: int | None = None
    result: AgentResult | None = None
    waiting: Callable[[AgentResult], None] | None = None

    def end(self, result: AgentResult) -> None:
        assert self.result is None
        self.result = result
        self.serial = None
        if self.waiting is not None:
            self.waiting(result)


class Spool(Struct):
    """lrmd's files in the run directory. They outlive every worker, and are lost with the power."""

    records: dict[str, bytes] = {}
    jobs: dict[str, Job] = {}
    launch_error: str = ""
    """While this is set, no agent can be launched, as if the node were short of processes or memory."""


def spool(host: Host) -> Spool:
    found = host.memory.setdefault(MEMORY, Spool())
    assert isinstance(found, Spool)
    return found


def serve(world: World, process: Process, operation: str, request: object) -> None:
    match request:
        case RunAgent():
            _run(process, operation, request)
        case AwaitAgent():
            _await(process, operation, request)
        case KillAgent():
            _kill(process.host, request.job)
            process.finish(operation, Done())
        case DropJob():
            spool(process.host).jobs.pop(request.job, None)
            process.finish(operation, Done())
        case KeepRecord():
            _keep(spool(process.host), request)
            process.finish(operation, Done())
        case AdoptAgents():
            found = spool(process.host)
            jobs = tuple(AdoptedJob(job=job, ticket=entry.request.ticket) for job, entry in sorted(found.jobs.items()))
            process.finish(operation, Adopted(records=dict(sorted(found.records.items())), jobs=jobs))
        case GuardUnits():
            process.finish(operation, Done())
        case FindProcess():
            process.finish(operation, ProcessUnknown(reason="simulated resources have no processes"))
        case GatherEvidence():
            process.finish(operation, EvidenceKept(path="(simulated)", members=0))
        case ReadMetadata():
            read = MetadataRead(rc=OK, checksum=request.agent_type, xml=METADATA.format(request.agent_type))
            process.finish(operation, read)
        case FindAgents():
            process.finish(operation, AgentsFound(("Dummy",)))
        case ReadStopOrder():
            shared = segments(process.host)
            process.finish(
                operation, stop_order(shared.kept[shared.newest].xml) if shared.newest else FileNotFoundError()
            )
        case RunCheck():
            process.finish(
                operation, CheckResult(failure=process.host.agents.check(request.resource_id, request.check.target))
            )
        case RunDrillJob():
            process.finish(operation, DrillEnded(drill=request.request.drill, failure="simulated nodes have no files"))
        case RunAlertAgent():
            _alert(process, operation, request)
        case _:
            raise AssertionError(f"no request of the LRM: {request!r}")


def _alert(process: Process, operation: str, request: RunAlertAgent) -> None:
    """Simulate an alert agent by writing its CRM_alert_* variables to the trace."""
    variables = {
        name.removeprefix("CRM_alert_"): value
        for name, value in sorted(request.environment.items())
        if name.startswith("CRM_alert_") and name != "CRM_alert_version"
    }
    text = " ".join(f"{name}={value!r}" for name, value in variables.items())
    process.env.log(process.host.name, "alert", f"{request.path} {text}")
    result = AgentResult(rc=OK, exec_ms=ALERT_US // MS)
    process.env.agenda.after(ALERT_US, lambda: process.finish(operation, result))


def _run(process: Process, operation: str, request: RunAgent) -> None:
    host = process.host
    found = spool(host)
    assert request.job not in found.jobs, f"{process!r} orders the job {request.job} twice"
    if found.launch_error:
        unlaunched = AgentResult(
            rc=FAILED, status="error", exit_reason=found.launch_error, is_inconclusive=True, is_unlaunched=True
        )
        process.finish(operation, unlaunched)
        return
    job = Job(request, waiting=lambda result: process.finish(operation, result))
    found.jobs[request.job] = job
    boot = host.boot

    def claim() -> None:
        orphan = not process.alive and process.env.chance("runners").random() < 0.5
        if host.is_up_since(boot) and request.job in found.jobs and not job.claimed and not orphan:
            _begin(process.env, host, job)

    process.env.agenda.after(CLAIM_US, claim)


def _begin(env: Environment, host: Host, job: Job) -> None:
    request = job.request
    job.claimed = True
    job.began_ms = host.clock.instant(env.agenda.now_us)
    job.serial = host.agents.run(agent_call(request), lambda outcome: job.end(_result(job, outcome)))


def agent_call(request: RunAgent) -> AgentCall:
    """Convert lrmd's request into a call of a simulated agent."""
    return call_of(request.resource.id, request.operation, request.interval_ms, request.timeout_ms, request.meta)


def _result(job: Job, outcome: AgentOutcome) -> AgentResult:
    return AgentResult(
        rc=outcome.rc,
        status="timeout" if outcome.timed_out else "done",
        exit_reason=outcome.reason,
        started_ms=job.began_ms,
        exec_ms=outcome.exec_ms,
    )


def _await(process: Process, operation: str, request: AwaitAgent) -> None:
    job = spool(process.host).jobs.get(request.job)
    if job is None or not job.claimed:
        spool(process.host).jobs.pop(request.job, None)
        process.finish(operation, AgentResult(rc=FAILED, status="cancelled", revoked=True))
    elif job.result is not None:
        process.finish(operation, job.result)
    else:
        job.waiting = lambda result: process.finish(operation, result)


def _kill(host: Host, name: str) -> None:
    job = spool(host).jobs.get(name)
    if job is None or job.result is not None:
        return
    if job.serial is not None:
        host.agents.kill(job.serial)
    job.claimed = True
    job.end(AgentResult(rc=FAILED, status="error", exit_reason="the agent was killed", started_ms=job.began_ms))


def _keep(found: Spool, request: KeepRecord) -> None:
    if request.data is None:
        found.records.pop(request.name, None)
    else:
        found.records[request.name] = request.data
    if request.drop:
        found.jobs.pop(request.drop, None)


REQUESTS: tuple[type, ...] = (
    RunAgent, AwaitAgent, KillAgent, DropJob, KeepRecord, AdoptAgents, ReadMetadata, FindAgents, RunAlertAgent,
    FindProcess, GatherEvidence, GuardUnits, ReadStopOrder, RunCheck, RunDrillJob,
)  # fmt: skip

SERVICES: dict[type, Service] = dict.fromkeys(REQUESTS, serve)
