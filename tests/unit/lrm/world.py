# SPDX-License-Identifier: GPL-2.0-or-later
"""Simulates one lrmd, with a spool that survives it and agents whose durations and results the test sets.

The test can kill lrmd after any effect. Agents keep running meanwhile, as under real runners.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from functools import partial

from msgspec.structs import replace

from ha.cib.model.stop_chain import StopOrder
from ha.lib.machine import (
    Connected,
    Effect,
    Execute,
    Finished,
    Local,
    Received,
    Reply,
    Send,
    Wall,
)
from ha.lib.machine import Message as AnyMessage
from ha.lrm.core.building import build
from ha.lrm.model.execution import (
    AdoptAgents,
    AgentResult,
    AgentsFound,
    AwaitAgent,
    Done,
    DropJob,
    EvidenceKept,
    FindAgents,
    FindProcess,
    GatherEvidence,
    KeepRecord,
    KillAgent,
    KillProcesses,
    MetadataRead,
    ProcessEnded,
    ProcessesKilled,
    ProcessFound,
    ProcessUnknown,
    ReadMetadata,
    ReadStopOrder,
    RunAgent,
    UnwatchProcess,
    WatchProcess,
)
from ha.lrm.msg import Message, OperationResult, Resource, RunOperation
from ha.runner.model import Adopted, AdoptedJob
from tests.harness import Killed as Killed
from tests.harness import Simulation, Worker

CRMD = Local("crmd")
WALL_OFFSET_MS = 1_700_000_000_000


@dataclass(slots=True)
class Run:
    """One execution of an agent. If `end_ms` is None, it hangs until killed."""

    job: str
    resource_id: str
    operation: str
    begin_ms: int
    end_ms: int | None
    result: AgentResult


@dataclass(slots=True)
class SpoolJob:
    ticket: bytes
    run: Run | None  # None: no runner has begun it


@dataclass(slots=True)
class Behaviour:
    duration_ms: int | None = 10
    result: AgentResult = field(default_factory=lambda: AgentResult(rc=0))


@dataclass
class World(Worker):
    behave: Callable[[RunAgent], Behaviour] = lambda request: Behaviour()
    processors: int = 2
    sent: list[AnyMessage] = field(default_factory=list)
    to_stonithd: list[AnyMessage] = field(default_factory=list)
    to_rmd: list[AnyMessage] = field(default_factory=list)
    stop_order: StopOrder | None = None
    replies: list[AnyMessage] = field(default_factory=list)
    runs: list[Run] = field(default_factory=list)
    jobs: dict[str, SpoolJob] = field(default_factory=dict)
    records: dict[str, bytes] = field(default_factory=dict)
    kept: list[str] = field(default_factory=list)
    metadata: dict[str, MetadataRead] = field(default_factory=dict)
    metadata_reads: int = 0
    processes: dict[str, int] = field(default_factory=dict)
    """The pid of each resource that has one; negative once the process is dead."""
    members: dict[str, int] = field(default_factory=dict)
    """How many processes a resource has left; none by default."""
    unkillable: int = 0
    evidence: list[str] = field(default_factory=list)
    forks_lag: bool = False
    """If True, runners start only when time advances, so that killing lrmd before then revokes their jobs."""

    def __post_init__(self) -> None:
        super().__init__(Simulation(1_000, between_actions=self.fork_all), "n1")
        self.start()

    @property
    def now(self) -> int:
        return self.simulation.now

    # Lifecycle -------------------------------------------------------------------------------------------------------

    def start(self) -> None:
        self.awaited: dict[str, str] = {}  # job -> operation of Finished
        self.forks: list[tuple[str, RunAgent]] = []
        self.watched: dict[str, int] = {}  # operation -> pid
        self.spawn(build(node="n1", processors=self.processors), f"life{self.starts + 1}")
        self.give(Wall(WALL_OFFSET_MS))

    def restart(self) -> None:
        """Restart lrmd as after SIGKILL: running agents continue, and unclaimed jobs never begin."""
        self.effects_left = None
        self.start()

    def crmd_says(self, *messages: Message) -> None:
        for message in messages:
            self.give(Received(CRMD, message))

    def rmd_says(self, message: AnyMessage) -> None:
        self.give(Received(Local("rmd"), message))

    def stonithd_connects(self) -> None:
        self.give(Connected(Local("stonithd")))

    # Time ------------------------------------------------------------------------------------------------------------

    def advance(self, duration_ms: int) -> None:
        self.simulation.run(duration_ms)

    def expect_end(self, run: Run) -> None:
        """Schedule the result of an agent that does not hang."""
        if run.end_ms is not None:
            self.schedule(run.end_ms, partial(self.finish_job, run.job), first=True)

    def running(self) -> list[Run]:
        """Return the agent runs whose result lrmd is still waiting for."""
        return [run for job in self.awaited if (run := self.jobs[job].run) is not None]

    def fork_all(self) -> None:
        forks, self.forks = self.forks, []
        for job, request in forks:
            self.fork(job, request)

    # Effects ---------------------------------------------------------------------------------------------------------

    def carry_out(self, effect: Effect) -> None:
        match effect:
            case Send(Local("crmd"), message):
                self.sent.append(message)
            case Send(Local("stonithd"), message):
                self.to_stonithd.append(message)
            case Send(Local("rmd"), message):
                self.to_rmd.append(message)
            case Reply(_, message):
                self.replies.append(message)
            case Execute(operation, request):
                self.execute(operation, request)
            case _:
                super().carry_out(effect)

    def execute(self, operation: str, request: object) -> None:
        match request:
            case RunAgent():
                assert request.job not in self.jobs, "a job name was reused"
                self.jobs[request.job] = SpoolJob(request.ticket, None)
                self.awaited[request.job] = operation
                self.forks.append((request.job, request))
                if not self.forks_lag:
                    self.fork_all()
            case ReadStopOrder():
                self.give(Finished(operation, self.stop_order or FileNotFoundError("no CIB")))
            case AwaitAgent(job=job):
                self.awaited[job] = operation
                run = self.jobs[job].run
                if run is None:
                    del self.awaited[job]
                    self.give(Finished(operation, AgentResult(rc=1, status="cancelled", revoked=True)))
                elif run.end_ms is not None and run.end_ms <= self.now:
                    del self.awaited[job]
                    self.give(Finished(operation, run.result))
                else:
                    self.expect_end(run)
            case KillAgent(job=job):
                self.fork_all()  # a pending runner is killed as soon as it starts
                run = self.jobs[job].run
                if run is not None and (run.end_ms is None or run.end_ms > self.now):
                    run.end_ms, run.result = self.now, AgentResult(rc=1, status="error", exit_reason="killed")
                    self.expect_end(run)
                self.give(Finished(operation, Done()))
            case DropJob(job=job):
                self.drop(job)
                self.give(Finished(operation, Done()))
            case KeepRecord():
                self.keep(request)
                self.give(Finished(operation, Done()))
            case AdoptAgents():
                jobs = tuple(AdoptedJob(job=job, ticket=spooled.ticket) for job, spooled in sorted(self.jobs.items()))
                self.give(Finished(operation, Adopted(records=dict(self.records), jobs=jobs)))
            case ReadMetadata():
                self.metadata_reads += 1
                read = self.metadata[request.agent_type]
                if request.known and read.checksum == request.known:
                    read = MetadataRead(rc=0, checksum=read.checksum, unchanged=True)
                self.give(Finished(operation, read))
            case GatherEvidence(resource_id=resource_id, text=text):
                self.evidence.append(text)
                members = self.members.get(resource_id, 0)
                self.give(Finished(operation, EvidenceKept(path="/evidence", members=members)))
            case KillProcesses(resource_id=resource_id):
                killed = self.members.pop(resource_id, 0) - self.unkillable
                self.give(Finished(operation, ProcessesKilled(killed=killed, left=self.unkillable)))
            case FindProcess():
                self.give(Finished(operation, self.find_process(request.resource.id)))
            case WatchProcess(pid=pid):
                if pid in self.processes.values():
                    self.watched[operation] = pid
                else:
                    self.give(Finished(operation, ProcessEnded()))
            case UnwatchProcess(watch=watch):
                self.watched.pop(watch, None)
                self.give(Finished(operation, Done()))
            case FindAgents():
                self.give(Finished(operation, AgentsFound(("Dummy",))))
            case _:
                raise AssertionError(request)

    def find_process(self, resource_id: str) -> ProcessFound | ProcessUnknown:
        pid = self.processes.get(resource_id)
        if pid is None:
            return ProcessUnknown(reason="no pid file")
        return ProcessFound(pid=pid, start_ticks=1) if pid > 0 else ProcessUnknown(reason="dead", dead=True)

    def process_dies(self, resource_id: str) -> None:
        pid = self.processes[resource_id]
        self.processes[resource_id] = -pid
        for operation in [watch for watch, watched in self.watched.items() if watched == pid]:
            del self.watched[operation]
            self.give(Finished(operation, ProcessEnded()))

    def fork(self, job: str, request: RunAgent) -> None:
        how = self.behave(request)
        end_ms = None if how.duration_ms is None else self.now + how.duration_ms
        result = replace(how.result, started_ms=self.now)
        run = Run(job, request.resource.id, request.operation, self.now, end_ms, result)
        for other in self.runs:
            alone = other.resource_id != run.resource_id or (other.end_ms is not None and other.end_ms <= self.now)
            assert alone, f"{run} overlaps {other}"
        self.runs.append(run)
        self.jobs[job].run = run
        self.expect_end(run)

    def finish_job(self, job: str) -> None:
        if job not in self.awaited:
            return
        run = self.jobs[job].run
        assert run is not None
        self.give(Finished(self.awaited.pop(job), run.result))

    def drop(self, job: str) -> None:
        run = self.jobs[job].run
        assert run is None or (run.end_ms is not None and run.end_ms <= self.now), f"{job} still runs"
        del self.jobs[job]

    def keep(self, request: KeepRecord) -> None:
        self.kept.append(request.name)
        if request.data is None:
            self.records.pop(request.name, None)
        else:
            self.records[request.name] = request.data
        if request.drop:
            self.crash_point()  # between writing the record and dropping the job
            self.drop(request.drop)

    # Accessors for tests ---------------------------------------------------------------------------------------------

    def results(self) -> list[OperationResult]:
        return [message for message in self.sent if isinstance(message, OperationResult)]

    def ran(self) -> list[str]:
        return [f"{run.resource_id} {run.operation}" for run in self.runs]


def resource(resource_id: str, agent_class: str = "ocf") -> Resource:
    provider = "heartbeat" if agent_class == "ocf" else ""
    return Resource(resource_id, agent_class, "Dummy" if agent_class != "stonith" else "fence_test", provider)


def order(resource_id: str, operation: str, key: str = "", **more: object) -> RunOperation:
    """Return an operation request whose user_data is `key`, by default "resource:operation"."""
    more.setdefault("timeout_ms", 20_000)
    kind = str(more.pop("agent_class", "ocf"))
    fields = {"resource": resource(resource_id, kind), "operation": operation, **more}
    return RunOperation(user_data=key or f"{resource_id}:{operation}", **fields)  # type: ignore[arg-type]


def told(world: World) -> list[str]:
    """Return the results that the crmd has received, in the short form "web start 0 done"."""
    return [f"{r.resource.id} {r.operation} {r.rc} {r.status}" for r in world.results()]


def lasting(durations: dict[str, int | None]) -> Callable[[RunAgent], Behaviour]:
    """Return an agent behaviour with the given duration for each operation."""
    return lambda request: Behaviour(duration_ms=durations.get(request.operation, 10))


def sequence(results: Iterable[AgentResult]) -> Callable[[RunAgent], Behaviour]:
    """Return an agent behaviour that gives these results in order."""
    source = iter(results)
    return lambda request: Behaviour(result=next(source))
