# SPDX-License-Identifier: GPL-2.0-or-later
"""Calls an agent's validate-all and a resource's preflight command, and reduces their output to an Outcome."""

from __future__ import annotations

import re
import zlib
from collections.abc import Collection, Mapping
from pathlib import Path

from msgspec.structs import replace

from ha.drill.model import Outcome, Subject
from ha.drill.sandbox import SCRATCH, Isolation, SandboxError, call_isolated
from ha.lib.masking import mask
from ha.lrm.io.results import agent_result
from ha.lrm.model import codes
from ha.lrm.model.classes import ERROR_WORDS, CallError, Surroundings, call, clean, guess_error
from ha.root import Root
from ha.runner import process, secrets
from ha.runner.check_commands import CommandError, find_command
from ha.runner.model import End, Job
from ha.runner.output import masked, secrets_of

MAX_REASON_LENGTH = 240
MAX_COMPLAINTS = 5
_LACKS_COMMAND = re.compile(r"couldn't find command|: (command )?not found$|binary not found", re.MULTILINE)
"""As the shell and ocf-binaries of resource-agents report it."""
_LOGGED_ERROR = re.compile(r"\bERROR: (.+)")
"""A line of `ocf_log err`."""


class Programs:
    def __init__(self, root: Root, environment: Mapping[str, str]) -> None:
        self._root, self._environment = root, environment

    def validate(self, subject: Subject, agent: Path, declared: Collection[str], *, is_offline: bool) -> Outcome:
        """Call validate-all, sealed and without the subject's mounts. `declared` has the secret parameters."""
        meta = {"timeout": str(subject.validation_timeout_ms), "interval": "0", "name": "validate-all", **subject.meta}
        around = Surroundings({**self._environment, "TMPDIR": SCRATCH, "HA_LOGFACILITY": ""})
        try:
            parameters = secrets.substitute(self._root, subject.resource.id, subject.parameters)
            how = call(subject.resource, "validate-all", parameters, meta, around)
            job = Job(
                id="validate-all", argv=(str(agent), *how.arguments), environment=dict(how.environment),
                secrets=secrets.stored_values(subject.parameters, parameters), timeout_ms=subject.validation_timeout_ms,
            )  # fmt: skip
            end = self._call_sealed(subject, job, is_offline=is_offline)
        except (secrets.SecretError, CallError) as error:
            return Outcome("unusable", str(error), lacks_secret=isinstance(error, secrets.SecretError))
        except SandboxError as error:
            return Outcome("skipped", f"validate-all was left out, because it cannot be isolated: {error}")
        hidden = secrets_of(job, declared)
        result = agent_result("ocf", "validate-all", end, hidden)
        if end.fate == "exited" and result.rc in (codes.SUCCESS, codes.ERR_UNIMPLEMENTED):
            return Outcome("passed", refused_writes=_refused_writes(end))
        return self._failure(subject, job, end, hidden, result.exit_reason)

    def _call_sealed(self, subject: Subject, job: Job, *, is_offline: bool) -> End:
        try:
            return call_isolated(self._root, job, Isolation(True, subject.mounts, is_offline))
        except SandboxError:
            if not subject.may_run_unsealed:
                raise
        environment = {name: value for name, value in job.environment.items() if value != SCRATCH}
        return process.call(replace(job, environment=environment))

    def preflight(self, subject: Subject, hidden: Collection[str], isolation: Isolation | None = None) -> Outcome:
        """Run the preflight command as the command of a check is run, or else isolated. `hidden` has the secrets."""
        environment = {name: value for name, value in self._environment.items() if not name.lower().endswith("_proxy")}
        try:
            command = find_command(self._root, subject.preflight.command, environment["PATH"])
            job = Job(
                id="preflight", argv=(str(command),),
                environment={**environment, "OCF_RESOURCE_INSTANCE": subject.resource.id},
                timeout_ms=subject.preflight.timeout_ms,
            )  # fmt: skip
            end = process.call(job) if isolation is None else call_isolated(self._root, job, isolation)
        except CommandError as error:
            return Outcome("unusable", str(error))
        except SandboxError as error:
            return Outcome("skipped", str(error))
        hidden = {*hidden, *secrets_of(job)}
        complaints = self._complaints(subject, _output(end, hidden))
        if (end.fate, end.code) == ("exited", 0):
            return Outcome("passed", complaints=dict.fromkeys(complaints, ""))
        reason = "" if end.fate != "not started" else f"cannot execute {job.argv[0]}"
        return replace(self._failure(subject, job, end, hidden, reason), complaints=complaints)

    def _complaints(self, subject: Subject, output: str) -> dict[int, str]:
        """Return the first lines that look like errors, and the last line, unless they name something supplied."""
        lines = [line for line in output.splitlines() if line.strip()]
        suspects = (*filter(ERROR_WORDS.search, lines), *lines[-1:])
        chosen = [line for line in dict.fromkeys(suspects) if not _names_supplied(subject, line)][:MAX_COMPLAINTS]
        return {self._signature(line): clean(mask(line), MAX_REASON_LENGTH) for line in chosen}

    def _signature(self, output: str) -> int:
        general = re.sub(r"[\d\s]+", " ", re.sub(rf"\b{re.escape(self._root.node_name())}\b", "", output))
        return zlib.crc32(general.encode()) & 0xFFFF

    def _failure(self, subject: Subject, job: Job, end: End, hidden: Collection[str], reason: str) -> Outcome:
        if end.fate == "timeout":
            return Outcome("timeout", f"no answer within {job.timeout_ms / 1000:g} s")
        output = _output(end, hidden)
        if reason and (cause := _LOGGED_ERROR.search(output)) and reason not in cause[1]:
            reason = f"{reason}: {cause[1]}"  # such as IPaddr2's "[findif] failed"
        reason = reason or guess_error(output) or f"{'exit code' if end.fate == 'exited' else 'signal'} {end.code}"
        failure = Outcome(
            "failed", clean(mask(reason), MAX_REASON_LENGTH), end.code, self._signature(output),
            names_supplied=_names_supplied(subject, output), refused_writes=_refused_writes(end),
            lacks_command=bool(_LACKS_COMMAND.search(output)),
        )  # fmt: skip
        return replace(failure, fate="unusable") if end.fate == "not started" else failure


def _output(end: End, hidden: Collection[str]) -> str:
    shown = masked(end, hidden)
    return (shown.stdout + b"\n" + shown.stderr).decode(errors="replace")


def _names_supplied(subject: Subject, text: str) -> bool:
    return any(re.search(rf"(?<![\w./]){re.escape(each)}(?![\w-]|\.\w)", text) for each in subject.supplied)


def _refused_writes(end: End) -> int:
    return (end.stdout + end.stderr).count(b"Read-only file system")
