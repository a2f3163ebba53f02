# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the secrets of a finished job, including the parameters that only its agent's metadata declares secret.

The crmd requests an agent's metadata together with the first operation, so the names are nearly always known in time.
Otherwise the result waits briefly for them.
"""

from __future__ import annotations

import os
from collections.abc import Callable

from ha.lrm.model.metadata import secret_parameters
from ha.runner.model import Job
from ha.runner.output import PARAMETER_PREFIX, secrets_of
from ha.shell.loop import Loop

METADATA_WAIT_MS = 2_000
"""After this wait, all parameters count as secret. It is well below the time after which a job is overdue."""
_FROM_THE_CLUSTER = ("CRM_meta_", "crm_feature_set")


class AgentSecrets:
    """Remembers the secret parameters of OCF agents. `ask` runs the meta-data action of the agent with that path."""

    def __init__(self, loop: Loop, ask: Callable[[str], None]) -> None:
        self._loop = loop
        self._ask = ask
        self._declared: dict[str, tuple[int, frozenset[str]]] = {}
        """The modification time of each agent's file and its secret parameters, by path."""
        self._waiting: dict[str, list[Callable[[frozenset[str]], None]]] = {}
        """The agents whose meta-data action is running, with the results that wait for it."""

    def on_asked(self, path: str) -> None:
        """Note that the agent's meta-data action runs. `on_metadata` must follow."""
        self._waiting.setdefault(path, [])

    def on_metadata(self, path: str, xml: str) -> None:
        """Store the secret parameters of an agent. `xml` is "" if the agent has no metadata."""
        names = secret_parameters(xml)
        self._declared[path] = (_stamp(path), names)
        for resume in self._waiting.pop(path, ()):
            resume(names)

    def known(self, job: Job) -> set[str]:
        """Return the job's secrets, as far as they are known now."""
        return secrets_of(job, self._declared.get(job.argv[0], (0, ()))[1])

    def find(self, job: Job, then: Callable[[set[str]], None]) -> None:
        """Call `then` once with the job's secrets: at once, or after at most METADATA_WAIT_MS."""
        path, parameters = job.argv[0], _parameter_names(job)
        if not parameters or (path in self._declared and self._declared[path][0] == _stamp(path)):
            then(self.known(job))
            return
        pending = [then]

        def resume(names: frozenset[str]) -> None:
            if pending:
                pending.pop()(secrets_of(job, names))

        is_asked = path in self._waiting
        self._waiting.setdefault(path, []).append(resume)
        self._loop.call_at(self._loop.now() + METADATA_WAIT_MS, lambda: resume(parameters))
        if not is_asked:
            self._ask(path)


def _parameter_names(job: Job) -> frozenset[str]:
    names = (name.removeprefix(PARAMETER_PREFIX) for name in job.environment if name.startswith(PARAMETER_PREFIX))
    return frozenset(name for name in names if not name.startswith(_FROM_THE_CLUSTER))


def _stamp(path: str) -> int:
    try:
        return os.stat(path).st_mtime_ns
    except OSError:
        return 0  # the agent has been removed
