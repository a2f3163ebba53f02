# SPDX-License-Identifier: GPL-2.0-or-later
"""Executes the requests of `ha.lrm.model.execution` with the agents of this machine."""

from __future__ import annotations

import hashlib
import itertools
import uuid
from collections.abc import Callable
from functools import partial
from pathlib import Path

from msgspec.structs import replace

from ha.cib.io.read_once import newest_xml
from ha.cib.language.checks import is_in_operation
from ha.cib.model.stop_chain import StopOrder, stop_order
from ha.lib.network_interfaces import interface_entries
from ha.lrm.io.agent_secrets import AgentSecrets
from ha.lrm.io.alerts import ALERT_JOB_PREFIX, alert_job, output_secrets
from ha.lrm.io.cgroups import Cgroups
from ha.lrm.io.checks import CheckAdapter
from ha.lrm.io.drills import run_drill
from ha.lrm.io.floating_addresses import depends_on_routes, with_interface
from ha.lrm.io.members import MARK, Members
from ha.lrm.io.processes import ProcessWatcher, offered_pid_file
from ha.lrm.io.results import agent_result
from ha.lrm.io.units import UnitAdapter
from ha.lrm.model import bundles, codes
from ha.lrm.model.classes import CallError, Surroundings, call
from ha.lrm.model.execution import (
    CHECK_JOB_PREFIX,
    DRILL_JOB_PREFIX,
    AdoptAgents,
    AgentResult,
    AgentsFound,
    AwaitAgent,
    AwaitUnitEnd,
    Done,
    DropJob,
    FindAgents,
    FindProcess,
    GatherEvidence,
    GuardUnits,
    KeepRecord,
    KillAgent,
    KillProcesses,
    MetadataRead,
    ProcessUnknown,
    ReadMetadata,
    ReadStopOrder,
    RunAgent,
    RunAlertAgent,
    RunCheck,
    RunDrillJob,
    UnwatchProcess,
    WatchProcess,
)
from ha.lrm.model.limits import LimitError, read_limits
from ha.lrm.model.metadata import heartbeat_metadata, lsb_metadata
from ha.lrm.msg import Resource
from ha.rmd.io import gateway
from ha.rmd.io.directories import cluster_owner
from ha.root import Root
from ha.runner import network_check, secrets
from ha.runner.model import SHORTAGES, End, Job
from ha.runner.output import spooled_job
from ha.runner.places import AgentPlaces, agent_environment, find, list_agents, list_providers
from ha.runner.runners import Runners
from ha.runner.spool import Spool, SpoolError
from ha.shell.loop import Loop

STANDARDS = ("heartbeat", "lsb", "ocf", "service", "stonith")
"""The agent classes that are always available. "systemd" is added if systemd answers."""
LEAVE_NO_PROCESS = frozenset({"stop", "monitor", "status", "notify", "validate-all", "meta-data"})
"""The actions that start no process of the resource, and run outside its control group and limits.

A service that has used up its tasks or memory must still be stoppable, or its node would be fenced.
"""
RUNNING = codes.NO_FAILURES - {codes.NOT_RUNNING}
RECURRING_WAIT_MS = 20
"""The time that a recurring operation waits for a busy runner. Monitors that are due together then need no fork."""
METADATA_JOB_PREFIX = "metadata-"
METADATA_TIMEOUT_MS = 30_000
MAX_METADATA_BYTES = 1_000_000
MAX_AGENT_BYTES = 16_000_000


class AgentAdapter:
    """Runs agents for lrmd's core."""

    requests: tuple[type, ...] = (
        RunAgent, AwaitAgent, KillAgent, DropJob, KeepRecord, AdoptAgents, ReadMetadata, FindAgents, RunAlertAgent,
        FindProcess, WatchProcess, UnwatchProcess, GatherEvidence, KillProcesses, ReadStopOrder, RunCheck,
        RunDrillJob, AwaitUnitEnd, GuardUnits,
    )  # fmt: skip

    def __init__(self, root: Root, spool: Spool, places: AgentPlaces | None = None) -> None:
        self._root = root
        self._spool = spool
        self._places = places or AgentPlaces.choose(root)
        self._metadata_jobs = (f"{METADATA_JOB_PREFIX}{uuid.uuid4().hex}.{n}" for n in itertools.count(1))

    def open(self, loop: Loop) -> None:
        self._loop = loop
        environment = agent_environment(self._root, loop.node)
        try:
            Path(environment["HA_RSCTMP"]).mkdir(mode=0o755, parents=True, exist_ok=True)
        except OSError as error:
            loop.note(
                "warning", f"cannot create {environment['HA_RSCTMP']}, where agents keep their state: {error.strerror}"
            )
        self._around = Surroundings(environment)
        self._state_directory = environment["HA_RSCTMP"]
        self._owner = cluster_owner(self._root)  # once, because a user lookup can be slow
        self._runners = Runners(self._spool, loop, network_check.attempt)
        self._checks = CheckAdapter(self._root, loop.node, self._runners, environment)
        self._secrets = AgentSecrets(loop, lambda path: self._ask_agent("ocf", Path(path), lambda _read: None))
        self._cgroups = Cgroups(self._root, loop.node)
        if self._cgroups.directory is None:
            loop.note("info", f"resources run without their own control groups: {self._cgroups.why_not}")
        self._members = Members(self._root, loop.node, self._cgroups)
        self._units = UnitAdapter(self._root, loop)
        self._processes = ProcessWatcher(loop, self._units, self._state_directory)

    def close(self) -> None:
        self._processes.close()
        self._units.close()
        self._cgroups.close()
        self._runners.close()

    def execute(self, operation: str, request: object) -> None:
        match request:
            case RunAgent():
                self._choose_class(
                    request.resource,
                    lambda resource: self._run(operation, request, resource),
                    lambda reason: self._fail_to_launch(operation, reason),
                )
            case RunAlertAgent():
                self._run_alert(operation, request)
            case RunCheck():
                self._checks.run(request, lambda result: self._loop.finish(operation, result))
            case RunDrillJob():
                run_drill(self._root, self._loop.node, self._runners, request, partial(self._loop.finish, operation))
            case AwaitAgent(job=job):
                resource = request.resource
                # A systemd unit never has a result in the spool.
                resource = replace(resource, agent_class="lsb") if resource.agent_class == "service" else resource
                adopted_job = spooled_job(self._spool, job)
                self._runners.await_end(
                    job, lambda end: self._finish(operation, adopted_job, resource, request.operation, end)
                )
            case AwaitUnitEnd():
                self._units.await_end(request, partial(self._loop.finish, operation))
            case GuardUnits(plan):
                self._units.guards.follow(plan)
                self._loop.finish(operation, Done())
            case KillAgent(job=job):
                if not self._units.kill(job):
                    self._runners.kill(job)
                self._loop.finish(operation, Done())
            case DropJob(job=job):
                self._runners.drop(job)
                self._loop.finish(operation, Done())
            case KeepRecord():
                failed = self._runners.keep(request.name, request.data, request.drop)
                self._loop.finish(operation, failed or Done())
            case AdoptAgents():
                # Alert agents that the previous lrmd started may finish, since their recipients still want the alert.
                unwanted = (METADATA_JOB_PREFIX, CHECK_JOB_PREFIX, DRILL_JOB_PREFIX)
                adopted = self._runners.adopt(kill=unwanted, let_end=(ALERT_JOB_PREFIX,))
                self._loop.finish(operation, adopted)
            case ReadMetadata():
                self._choose_class(
                    Resource("", request.agent_class, request.agent_type, request.provider),
                    lambda resource: self._read_metadata(operation, request, resource.agent_class),
                    lambda reason: self._loop.finish(operation, MetadataRead(rc=codes.ERR_GENERIC, reason=reason)),
                )
            case FindProcess():
                self._choose_class(
                    request.resource,
                    lambda resource: self._processes.find(operation, replace(request, resource=resource)),
                    lambda reason: self._loop.finish(operation, ProcessUnknown(reason=reason)),
                )
            case GatherEvidence():
                known = self._secrets.known(spooled_job(self._spool, request.job))
                self._loop.in_thread(operation, self._members.gather, request, known)
            case KillProcesses():
                self._loop.in_thread(operation, self._members.kill, request)
            case WatchProcess():
                self._processes.watch(operation, request)
            case UnwatchProcess(watch=watch):
                self._processes.unwatch(watch)
                self._loop.finish(operation, Done())
            case FindAgents():
                self._list_agents(operation, request)
            case ReadStopOrder():
                self._loop.in_thread(operation, self._read_stop_order)
            case _:
                raise AssertionError(f"no request of the LRM: {request!r}")

    def _list_agents(self, operation: str, request: FindAgents) -> None:
        def answer(names: tuple[str, ...]) -> None:
            self._loop.finish(operation, AgentsFound(names))

        match request.agent_class:
            case "systemd":
                self._units.list_units(answer)
            case "service":
                scripts = tuple(list_agents(self._places.lsb))
                self._units.list_units(lambda names: answer(tuple(sorted({*scripts, *names}))))
            case "":
                self._units.list_units(lambda names: answer(_standards(with_systemd=bool(names))))
            case _:
                self._loop.in_thread(operation, self._find_agents, request)

    # Operations ------------------------------------------------------------------------------------------------------

    def _run(self, operation: str, request: RunAgent, resource: Resource) -> None:
        """Start the agent for a request. `resource` is the request's, with the class "service" already resolved."""
        agent_class = resource.agent_class
        if agent_class == "systemd":
            return self._run_unit(operation, request)
        directories = self._directories(agent_class)
        path = find(directories, resource.agent_type, resource.provider if agent_class == "ocf" else "")
        if path is None:
            places = ", ".join(map(str, directories)) or f"unknown agent class {resource.agent_class!r}"
            reason = (
                f"agent {resource.provider}{':' if resource.provider else ''}{resource.agent_type} not found in "
                f"{places}"
            )
            return self._fail(operation, codes.ERR_INSTALLED, "not installed", reason)
        try:
            parameters = secrets.substitute(self._root, resource.id, request.parameters)
        except secrets.SecretError as error:
            if isinstance(error.__cause__, OSError) and error.__cause__.errno in SHORTAGES:
                return self._fail_to_launch(operation, str(error))
            if request.operation != "stop":
                return self._fail(operation, codes.ERR_ARGS, "no secrets", str(error))
            parameters = request.parameters  # a missing password must not make the stop fail
            self._loop.note("warning", f"stopping {resource.id} without its secrets: {error}")
        if bundles.needs_own_sockets(resource, parameters) and gateway.is_enabled(self._root):
            parameters = bundles.with_own_sockets(parameters)
        if depends_on_routes(resource, request.operation, request.interval_ms, parameters):
            try:
                parameters = with_interface(parameters, interface_entries())
            except OSError as error:
                self._loop.note("warning", f"{request.operation} of {resource.id} may miss its address: {error}")
        try:
            how = call(
                resource, request.operation, parameters,
                {"interval": str(request.interval_ms), "timeout": str(request.timeout_ms), "name": request.operation,
                 **request.meta},
                self._around,
            )  # fmt: skip
            job = Job(
                id=request.job,
                argv=(str(path), *how.arguments),
                environment={
                    **how.environment,
                    "HA_PIDFILE": offered_pid_file(self._state_directory, resource.id),
                    MARK: resource.id,
                },
                secrets=secrets.stored_values(request.parameters, parameters),
                cgroup=self._group_of(resource.id, request),
                timeout_ms=request.timeout_ms,
                spares_children=request.meta.get("on_fail", "").lower() == "block",  # for the operator to inspect
                ticket=request.ticket,
                title=f"ha-runner {self._loop.node} {request.operation} {resource.id}",
                reuse_runner=request.operation in LEAVE_NO_PROCESS,
                own_session=request.operation not in LEAVE_NO_PROCESS,
            )
            stamp = path.stat().st_mtime_ns
            limited = "" if request.operation in LEAVE_NO_PROCESS and not request.interval_ms else resource.id
            self._runners.start(
                job,
                lambda end: self._finish(operation, job, resource, request.operation, end, stamp, limited),
                RECURRING_WAIT_MS if request.interval_ms else 0,
            )
        except CallError as error:
            self._fail(operation, codes.ERR_ARGS, "invalid", str(error))
        except SpoolError as error:  # the job is too large, which no retry changes
            self._fail(operation, codes.ERR_GENERIC, "error", f"cannot write the job file: {error}")
        except OSError as error:
            self._fail_to_launch(operation, f"cannot write the job file: {error}")
        return None

    def _run_unit(self, operation: str, request: RunAgent) -> None:
        """Run an operation on a systemd unit.

        A start with a check leaves a job in the spool that no runner claims, so that a restarted lrmd repeats the
        start. Otherwise a probe could find the unit active before the check has passed.
        """
        if request.operation == "start" and is_in_operation(request.meta):
            try:
                self._spool.write_job(Job(id=request.job, argv=("",), timeout_ms=0, ticket=request.ticket))
            except (OSError, SpoolError) as error:
                return self._fail_to_launch(operation, f"cannot write the job file: {error}")
        return self._units.run(request, partial(self._loop.finish, operation))

    def _group_of(self, resource_id: str, request: RunAgent) -> str:
        """Create the resource's control group, apply its limits and return its path, or "" if the action runs without
        one.

        A limit that cannot be applied is logged, and the action still runs.
        """
        if request.operation in LEAVE_NO_PROCESS:
            return ""
        group = self._cgroups.make(resource_id, reset=request.operation == "start")
        try:
            limits = read_limits(request.meta)
        except LimitError as error:
            self._loop.note("error", f"{resource_id} runs without resource limits: {error}")
            limits = {}
        for failure in self._cgroups.limit(resource_id, limits):
            self._loop.note("warning", f"cannot apply a resource limit to {resource_id}: {failure}")
        return group

    def _run_alert(self, operation: str, request: RunAlertAgent) -> None:
        title = f"ha-runner {self._loop.node} alert {request.path}"
        try:
            job = alert_job(self._root, request, dict(self._around.environment), self._owner, title)
        except secrets.SecretError as error:
            self._fail(operation, codes.ERR_ARGS, "no secrets", str(error))
            return

        def on_end(end: End) -> None:
            self._runners.drop(job.id)
            self._finish(operation, job, Resource("", "ocf", request.path), "alert", end)

        try:
            self._runners.start(job, on_end)
        except (OSError, SpoolError) as error:
            self._fail(operation, codes.ERR_GENERIC, "error", f"cannot write the job file: {error}")

    def _fail(self, operation: str, rc: int, status: str, reason: str) -> None:
        result = AgentResult(rc=rc, status=status, exit_reason=reason, started_ms=self._loop.now())  # type: ignore[arg-type]
        self._loop.finish(operation, result)

    def _fail_to_launch(self, operation: str, reason: str) -> None:
        """End an attempt that has not reached its agent by lrmd's own error."""
        result = AgentResult(
            rc=codes.ERR_GENERIC,
            status="error",
            exit_reason=reason,
            started_ms=self._loop.now(),
            is_inconclusive=True,
            is_unlaunched=True,
        )
        self._loop.finish(operation, result)

    def _finish(
        self, operation: str, job: Job, resource: Resource, action: str, end: End, stamp: int = 0, limited: str = ""
    ) -> None:
        """Pass an agent's result to the core, with the job's secrets masked.

        `limited` is a resource id. After a failure, the limits that this resource has hit are added to the exit reason.
        """

        def finish(known: set[str]) -> None:
            result = agent_result(resource.agent_class, action, end, known)
            if limited and result.rc not in RUNNING and (reached := self._cgroups.describe_enforcement(limited)):
                reason = f"{result.exit_reason}; {reached}" if result.exit_reason else reached
                result = replace(result, exit_reason=reason)
            result = replace(result, agent_stamp=stamp)
            if resource.agent_class == "lsb":
                self._units.review_script(resource.agent_type, action, result, partial(self._loop.finish, operation))
            else:
                self._loop.finish(operation, result)

        if not end.has_output:
            finish(set())
        elif action == "alert":
            finish(output_secrets(job))  # an alert agent has no metadata
        else:
            self._secrets.find(job, finish)

    def _choose_class(
        self, resource: Resource, then: Callable[[Resource], None], otherwise: Callable[[str], None]
    ) -> None:
        """Resolve the class "service" to "systemd" if such a unit exists and to "lsb" if not, then call `then`.

        If systemd cannot be asked, `otherwise` is called with the reason.
        """
        if resource.agent_class != "service":
            return then(resource)

        def answered(is_unit: bool | str) -> None:
            if isinstance(is_unit, str):  # an init script of this name might be the wrong choice
                return otherwise(f"cannot determine whether {resource.agent_type} is a systemd unit: {is_unit}")
            return then(replace(resource, agent_class="systemd" if is_unit else "lsb"))

        return self._units.if_exists(resource.agent_type, answered)

    def _directories(self, agent_class: str) -> tuple[Path, ...]:
        by_class = {
            "ocf": self._places.ocf,
            "lsb": self._places.lsb,
            "heartbeat": self._places.heartbeat,
            "stonith": self._places.fence,
        }
        return by_class.get(agent_class, ())

    # Agents on disk --------------------------------------------------------------------------------------------------

    def _read_metadata(self, operation: str, request: ReadMetadata, agent_class: str) -> None:
        if agent_class == "systemd":
            return self._units.read_metadata(
                request.agent_type, request.known, lambda read: self._loop.finish(operation, read)
            )
        path = find(
            self._directories(agent_class), request.agent_type, request.provider if agent_class == "ocf" else ""
        )
        if path is None:
            return self._loop.finish(operation, MetadataRead(rc=codes.ERR_INSTALLED, reason="agent not found"))
        try:
            with open(path, "rb") as stream:
                script = stream.read(MAX_AGENT_BYTES)
        except OSError as error:
            return self._loop.finish(operation, MetadataRead(rc=codes.ERR_PERM, reason=f"{path}: {error.strerror}"))
        checksum = hashlib.sha256(str(path).encode() + b"\0" + script).hexdigest()
        if checksum == request.known:
            return self._loop.finish(operation, MetadataRead(rc=0, checksum=checksum, unchanged=True))
        if agent_class == "lsb":
            xml = lsb_metadata(request.agent_type, script.decode("utf-8", "replace"))
            return self._loop.finish(operation, MetadataRead(rc=0, checksum=checksum, xml=xml))
        if agent_class == "heartbeat":
            xml = heartbeat_metadata(request.agent_type)
            return self._loop.finish(operation, MetadataRead(rc=0, checksum=checksum, xml=xml))
        return self._ask_agent(
            agent_class, path, lambda read: self._loop.finish(operation, replace(read, checksum=checksum))
        )

    def _ask_agent(self, agent_class: str, path: Path, then: Callable[[MetadataRead], None]) -> None:
        job = Job(
            id=next(self._metadata_jobs),
            argv=(str(path), "meta-data") if agent_class == "ocf" else (str(path),),
            environment={**self._around.environment, "OCF_ROOT": self._around.ocf_root, "OCF_RA_VERSION_MAJOR": "1"},
            stdin=b"" if agent_class == "ocf" else b"action=metadata\n",
            timeout_ms=METADATA_TIMEOUT_MS,
            max_stdout_bytes=MAX_METADATA_BYTES,
            title=f"ha-runner {self._loop.node} meta-data {path.name}",
            reuse_runner=True,
        )

        def on_read(read: MetadataRead) -> None:
            then(read)  # first, so that the crmd has the metadata before the results that waited for it
            self._secrets.on_metadata(str(path), read.xml)

        def on_end(end: End) -> None:
            self._runners.drop(job.id)
            result = agent_result("ocf", "meta-data", end)
            if result.rc == 0 and end.dropped_bytes and not end.stdout.rstrip().endswith(b"</resource-agent>"):
                result = replace(result, rc=codes.ERR_GENERIC, exit_reason=f"{path} meta-data: the output is truncated")
            xml = end.stdout.decode("utf-8", "replace") if result.rc == 0 else ""
            reason = result.exit_reason or f"{path} meta-data: exit code {result.rc}"
            on_read(MetadataRead(rc=result.rc, xml=xml, reason="" if result.rc == 0 else reason))

        self._secrets.on_asked(str(path))
        try:
            self._runners.start(job, on_end)
        except (OSError, SpoolError) as error:
            on_read(MetadataRead(rc=codes.ERR_GENERIC, reason=str(error)))

    def _read_stop_order(self) -> StopOrder:
        cib = newest_xml(self._root)
        if cib is None:
            raise FileNotFoundError("there is no CIB in shared memory")
        try:
            return stop_order(cib)
        except Exception as error:  # this CIB may be what crashed another worker; the stops must still run
            raise OSError(f"cannot parse the CIB: {error!r}") from error

    def _find_agents(self, request: FindAgents) -> AgentsFound:
        match request.agent_class:
            case "ocf" if request.provider in ("", "?"):
                return AgentsFound(tuple(list_providers(self._places.ocf)))
            case "ocf":
                return AgentsFound(tuple(list_agents(self._places.ocf, request.provider)))
            case "stonith":
                return AgentsFound(tuple(list_agents(self._places.fence, prefix="fence_")))
            case agent_class:
                return AgentsFound(tuple(list_agents(self._directories(agent_class))))


def _standards(*, with_systemd: bool) -> tuple[str, ...]:
    return tuple(sorted((*STANDARDS, "systemd"))) if with_systemd else STANDARDS
