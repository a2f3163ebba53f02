# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs a job that calls a function of the worker's code in the runner, instead of an agent.

Problem. An HTTP check takes a millisecond. A fork for it takes eight times as long, and a new Python seventy times. But
the check can block where no timeout and no signal handler reaches it, as in name resolution.

Rule. The runner calls the function in a second thread, and waits for that. At the timeout it writes the result and
exits, which ends the thread. A runner has one job at a time, so a hang or a crash affects no other job.
"""

from __future__ import annotations

import errno
import os
import threading
import traceback
from collections.abc import Callable

from ha.runner.model import End, Job

Builtin = Callable[..., str]
"""Gets a job's input and then its `argv`, and returns why the job has failed, or "". It must leave nothing open."""


def call_builtin(builtin: Builtin, job: Job) -> End:
    """Return the result of a built-in job. Unless its fate is "exited", the runner must exit.

    A failure has the exit code 1, and its reason as the output. If the function raises an exception, the job was
    "not started" for an OSError, and is otherwise "lost".
    """
    ends: list[End] = []
    os.environ.clear()  # like an agent, the function inherits no variable, such as the resolver's LOCALDOMAIN
    thread = threading.Thread(target=lambda: ends.append(_result(builtin, job)))
    try:
        thread.start()
    except RuntimeError:
        return End(fate="not started", code=errno.EAGAIN)
    thread.join(job.timeout_ms / 1000)
    if not ends:
        return End(fate="timeout")
    thread.join()
    return ends[0]


def _result(builtin: Builtin, job: Job) -> End:
    try:
        failure = builtin(job.stdin.decode(), *job.argv)
    except OSError as error:
        return End(fate="not started", code=error.errno or errno.EIO)
    except Exception as error:
        # This goes to the worker's standard error. The exception's text is left out, because it may quote a secret.
        frames = "".join(traceback.format_tb(error.__traceback__))
        os.write(2, f"job {job.id} failed with {type(error).__name__}:\n{frames}".encode())
        return End(fate="lost")
    return End(fate="exited", code=1 if failure else 0, stdout=failure.encode())
