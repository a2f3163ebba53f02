# SPDX-License-Identifier: GPL-2.0-or-later
"""Executes the requests of `ha.stonith.model.execution` by running this machine's fence agents.

Source of the calling convention: ClusterLabs fence-agents, "FenceAgentAPI".
"""

from __future__ import annotations

import itertools
import os
import re
import uuid
from collections.abc import Collection, Mapping
from pathlib import Path

from ha.lib.environment.files import read_environment
from ha.lib.fence_packages import with_package
from ha.lib.masking import secrets_in
from ha.root import Root
from ha.runner.model import SHORTAGES, End, Job
from ha.runner.output import masked, secrets_of, spooled_job
from ha.runner.places import NO_INNER_TIMEOUTS, AgentPlaces, agent_environment, find
from ha.runner.runners import Runners
from ha.runner.secrets import SecretError, stored_values, substitute
from ha.runner.spool import Spool, SpoolError
from ha.shell.loop import Loop
from ha.stonith.io.plugins import ACTIONS, Plugin, PluginError, find_plugin, plugin_environment
from ha.stonith.io.sbd import default_disks
from ha.stonith.io.scsi_keys import ClusterNameError, key_source
from ha.stonith.model.agent_metadata import MAX_NAMES, MetadataError, parse_metadata
from ha.stonith.model.device import PLUGIN_TARGET
from ha.stonith.model.execution import (
    FAILURE,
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

METADATA_JOB_PREFIX = "metadata-"
METADATA_TIMEOUT_MS = 30_000
MAX_METADATA_BYTES = 1_000_000
TERM_GRACE_MS = 500
"""The time between SIGTERM and SIGKILL at a timeout, in which an agent can log out of its device."""
MAX_REASON_LENGTH = 500
OPTION_NAME = re.compile(r"[^\x00-\x20=]{1,256}")
NOT_PRINTABLE = re.compile("[\x00-\x08\x0b-\x1f\x7f\ud800-\udfff\ufffe\uffff]")

EXIT_CODES = {
    2: "bad arguments",
    3: "login denied",
    4: "connection lost",
    5: "timed out",
    6: "timed out waiting for power on",
    7: "timed out waiting for power off",
    8: "status cannot be read",
    9: "status cannot be read from the management console",
    10: "password missing",
    11: "not enough privileges",
}
"""The meaning of the exit codes of the fence-agents library. Any other code but 0 is a generic failure."""


class OptionError(ValueError):
    """A device option cannot be passed as a `name=value` line. The message names the option."""


def stdin_lines(action: str, options: dict[str, str]) -> bytes:
    """Return the agent's standard input, one `name=value` a line.

    Raises OptionError if an option would break a line.
    """
    lines = [f"action={action}"]
    for name, value in options.items():
        if not OPTION_NAME.fullmatch(name) or any(end in value for end in "\n\r\0"):
            raise OptionError(f"invalid fence device option {name!r}: a blank or '=' in its name, or a line break")
        lines.append(f"{name}={value}")
    return "\n".join([*lines, ""]).encode("utf-8", "surrogateescape")


class FenceAdapter:
    """Runs fence agents under runners."""

    requests: tuple[type, ...] = (
        RunFenceAgent, AwaitFenceAgent, KillFenceAgent, DropFenceJob, KeepFenceRecord, AdoptFenceAgents,
        ReadFenceMetadata,
    )  # fmt: skip

    def __init__(self, root: Root, spool: Spool, places: AgentPlaces | None = None) -> None:
        self._root = root
        self._spool = spool
        self._places = places or AgentPlaces.choose(root)
        self._metadata_jobs = (f"{METADATA_JOB_PREFIX}{uuid.uuid4().hex}.{n}" for n in itertools.count(1))
        self._declared: dict[str, frozenset[str]] = {}
        """The parameters that each agent's metadata declares secret."""

    def open(self, loop: Loop) -> None:
        self._loop = loop
        self._environment = agent_environment(self._root, loop.node) | NO_INNER_TIMEOUTS
        configured = read_environment(self._root)
        self._configured = configured.variables.keys() - {"PATH"}
        for problem in configured.problems:  # logged here for all agents of the node
            loop.note("warning", problem)
        self._runners = Runners(self._spool, loop)

    def close(self) -> None:
        self._runners.close()

    def execute(self, operation: str, request: object) -> None:
        match request:
            case RunFenceAgent():
                self._run(operation, request)
            case AwaitFenceAgent(job=job):
                adopted = spooled_job(self._spool, job)
                self._runners.await_end(job, lambda end: self._finish(operation, adopted, end))
            case KillFenceAgent(job=job):
                self._runners.kill(job)
                self._loop.finish(operation, FenceDone())
            case DropFenceJob(job=job):
                self._runners.drop(job)
                self._loop.finish(operation, FenceDone())
            case KeepFenceRecord():
                failed = self._runners.keep(request.name, request.data, request.drop)
                self._loop.finish(operation, failed or FenceDone())
            case AdoptFenceAgents():
                self._loop.finish(operation, self._runners.adopt(kill=METADATA_JOB_PREFIX))
            case ReadFenceMetadata(agent):
                self._read_metadata(operation, agent)
            case _:
                raise AssertionError(f"no request of stonithd: {request!r}")

    def _run(self, operation: str, request: RunFenceAgent) -> None:
        path = find(self._places.fence, request.agent)
        plugin = find_plugin(self._root, request.agent) if path is None else None
        if path is None and plugin is None:
            reason = f"fence agent {request.agent} was not found in {', '.join(map(str, self._places.fence))}"
            reason = with_package(reason, request.agent)
            missing = FenceAgentResult(ok=False, rc=FAILURE, fate="not installed", reason=reason)
            return self._loop.finish(operation, missing)
        try:
            options = substitute(self._root, request.device, request.options)
        except SecretError as error:
            missing = FenceAgentResult(ok=False, rc=FAILURE, fate="no secrets", reason=str(error))
            return self._loop.finish(operation, missing)
        try:
            argv, environment, stdin = self._call(path, plugin, request, options)
            declared = secrets_in(options.items(), self._declared.get(request.agent, ()))
            job = Job(
                id=request.job,
                argv=argv,
                environment=environment,
                stdin=stdin,
                secrets=(*stored_values(request.options, options), *sorted(declared)),
                timeout_ms=request.timeout_ms,
                term_grace_ms=TERM_GRACE_MS,
                ticket=request.ticket,
                title=f"ha-runner {self._loop.node} {request.action} {request.target or request.device}",
                reuse_runner=True,
            )
            codes = EXIT_CODES if plugin is None else {}
            self._runners.start(job, lambda end: self._finish(operation, job, end, request.agent, codes))
        except (OptionError, PluginError, ClusterNameError, OSError, SpoolError) as error:
            is_own_error = isinstance(error, OSError) and error.errno in SHORTAGES
            result = FenceAgentResult(ok=False, rc=FAILURE, fate="error", reason=str(error), is_own_error=is_own_error)
            self._loop.finish(operation, result)
        return None

    def _finish(
        self, operation: str, job: Job, end: End, agent: str = "", codes: Mapping[int, str] = EXIT_CODES
    ) -> None:
        """Pass an agent's result to the core, with the job's secrets masked in its reason."""
        is_failure = (end.fate, end.code) != ("exited", 0)
        secrets = secrets_of(job, self._declared.get(agent, ())) if is_failure else ()
        self._loop.finish(operation, fence_result(end, codes, secrets))

    def _call(
        self, path: Path | None, plugin: Plugin | None, request: RunFenceAgent, options: dict[str, str]
    ) -> tuple[tuple[str, ...], dict[str, str], bytes]:
        """Return the agent's command line, environment and standard input.

        Raises OptionError, PluginError, ClusterNameError or OSError.
        """
        if plugin is None:
            more_options, variables = key_source(self._root, request.agent, request.target, options)
            more_options |= default_disks(self._root, request.agent, options)
            return (str(path),), self._environment | variables, stdin_lines(request.action, options | more_options)
        argv = plugin.argv(request.action, options.get(PLUGIN_TARGET, request.target))
        overridden = self._configured & options.keys()  # a plug-in's parameters are variables too
        environment = {name: value for name, value in self._environment.items() if name not in overridden}
        return argv, plugin_environment(environment, options), b""

    def _read_metadata(self, operation: str, agent: str) -> None:
        path = find(self._places.fence, agent)
        plugin = find_plugin(self._root, agent) if path is None else None
        if path is None and plugin is None:
            reason = f"the agent was not found in {', '.join(map(str, self._places.fence))}"
            return self._loop.finish(operation, FenceMetadata(reason=reason))
        job = Job(
            id=next(self._metadata_jobs),
            argv=plugin.argv("metadata", "") if plugin is not None else (str(path),),
            environment=plugin_environment(self._environment, {}) if plugin is not None else self._environment,
            stdin=b"action=metadata\n",
            timeout_ms=METADATA_TIMEOUT_MS,
            max_stdout_bytes=MAX_METADATA_BYTES,
            title=f"ha-runner {self._loop.node} metadata {agent}",
            reuse_runner=True,
        )

        def on_end(end: End) -> None:
            self._runners.drop(job.id)
            self._loop.finish(operation, self._metadata(agent, end) if plugin is None else _plugin_metadata(end))

        try:
            self._runners.start(job, on_end)
        except (OSError, SpoolError) as error:
            self._loop.finish(operation, FenceMetadata(reason=str(error)))
        return None

    def _metadata(self, agent: str, end: End) -> FenceMetadata:
        result = fence_result(end)
        if not result.ok:
            return FenceMetadata(reason=f"cannot get its metadata: {result.reason}")
        try:
            found = parse_metadata(end.stdout)
        except MetadataError as error:
            return FenceMetadata(reason=str(error))
        self._declared[agent] = found.secret_parameters
        return FenceMetadata(
            parameters=found.parameters, actions=found.actions, unfences=found.unfences, on_target=found.on_target
        )


def _plugin_metadata(end: End) -> FenceMetadata:
    """Return the parameter names that a plug-in printed, and PLUGIN_TARGET to mark it as a plug-in."""
    result = fence_result(end, {})
    if not result.ok:
        return FenceMetadata(reason=f"cannot list its parameters: {result.reason}")
    return FenceMetadata(parameters=(*result.output.split()[:MAX_NAMES], PLUGIN_TARGET), actions=ACTIONS)


def fence_result(end: End, codes: Mapping[int, str] = EXIT_CODES, secrets: Collection[str] = ()) -> FenceAgentResult:
    """Convert the end of an agent process to a result. Only exit code 0 is a success; `codes` describes the others.

    `secrets` are masked in a failure. The output of a success is only parsed, and must stay whole: a weak password may
    be a part of a name in the list of targets.
    """
    if (end.fate, end.code) == ("exited", 0):
        return FenceAgentResult(ok=True, output=end.stdout.decode("utf-8", "replace"), exec_ms=end.exec_ms)
    end = masked(end, secrets)
    match end.fate:
        case "exited":
            code = f"{codes.get(end.code, 'failed')} (exit code {end.code})"
            return _failure(end, "done", f"{code}{_last_output_line(end)}", rc=end.code)
        case "signalled":
            return _failure(end, "error", f"the agent was killed by signal {end.code}")
        case "timeout":
            return _failure(end, "timeout", f"the agent timed out after {end.exec_ms} ms{_last_output_line(end)}")
        case "not started":
            return _failure(end, "error", f"the agent cannot be executed: {os.strerror(end.code)}")
        case "lost":
            return _failure(end, "error", "the agent's runner died; the agent was killed")
        case "revoked":
            return _failure(end, "revoked", "cancelled before it started")


def _failure(end: End, fate: str, reason: str, rc: int = FAILURE) -> FenceAgentResult:
    output = end.stdout.decode("utf-8", "replace")
    return FenceAgentResult(
        ok=False, rc=rc, fate=fate, reason=reason, output=output, exec_ms=end.exec_ms,  # type: ignore[arg-type]
        printed_nothing=not _last_output_line(end), is_own_error=end.is_own_error,
    )  # fmt: skip


def _last_output_line(end: End) -> str:
    """Return ": " and the last line of the agent's standard error, or else of its output.

    Return "" if both are empty.
    """
    for stream in (end.stderr, end.stdout):
        lines = [line.strip() for line in stream.decode("utf-8", "replace").splitlines() if line.strip()]
        if lines:
            return ": " + NOT_PRINTABLE.sub("?", lines[-1])[:MAX_REASON_LENGTH]
    return ""
