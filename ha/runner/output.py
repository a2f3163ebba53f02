# SPDX-License-Identifier: GPL-2.0-or-later
"""Masks the secrets of a job in its agent's output.

The worker does this, not the runner, because some output must first be parsed as it is. The secrets are taken from the
job, so they are the ones that the agent got, also after a restart of the worker.
"""

from __future__ import annotations

from collections.abc import Collection

from msgspec.structs import replace

from ha.lib.masking import mask_output, secrets_in
from ha.runner.model import End, Job
from ha.runner.spool import Spool, SpoolError

PARAMETER_PREFIX = "OCF_RESKEY_"
_NO_JOB = Job(id="", argv=("",), timeout_ms=0)


def spooled_job(spool: Spool, job_id: str) -> Job:
    """Return a job from the spool. If it is not there, as for a systemd unit, return one without secrets."""
    try:
        return spool.read_job(job_id)
    except SpoolError:
        return _NO_JOB


def secrets_of(job: Job, declared: Collection[str] = ()) -> set[str]:
    """Return the secrets that the agent gets in its environment, its arguments and its `name=value` lines of input.

    `declared` has the names of the parameters that the agent's metadata declares secret.
    """
    given = [(name.removeprefix(PARAMETER_PREFIX), value) for name, value in job.environment.items()]
    given += (line.partition("=")[::2] for line in job.stdin.decode(errors="replace").splitlines())
    given.append(("", " ".join(job.argv[1:])))
    return {*job.secrets, *secrets_in(given, declared)}


def masked(end: End, secrets: Collection[str]) -> End:
    """Return the result with these secrets masked in its output, also where a limit or a signal has cut one."""
    if not secrets or not end.has_output:
        return end
    is_cut, was_killed = end.dropped_bytes > 0, end.fate != "exited"
    stdout = mask_output(_text(end.stdout, is_cut), secrets, lacks_end=is_cut or was_killed)
    stderr = mask_output(_text(end.stderr, is_cut), secrets, lacks_start=is_cut, lacks_end=was_killed)
    return replace(end, stdout=stdout.encode(), stderr=stderr.encode())


def _text(output: bytes, is_cut: bool) -> str:
    """Decode output. If it was truncated, drop the halves of characters at its ends."""
    text = output.decode("utf-8", "replace")
    return text.strip("\N{REPLACEMENT CHARACTER}") if is_cut else text
