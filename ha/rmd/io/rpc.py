# SPDX-License-Identifier: GPL-2.0-or-later
"""The XML-RPC interface that supervisorctl calls. It restarts a vital worker after a stop (`ha.rmd.core.vital`).

Every method without a leading underscore can be called remotely. If a method returns a function, supervisor polls that
until it returns something other than NOT_DONE_YET.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from supervisor.http import NOT_DONE_YET
from supervisor.rpcinterface import SupervisorNamespaceRPCInterface, isNotRunning, make_allfunc
from supervisor.states import RUNNING_STATES, ProcessStates
from supervisor.xmlrpc import Faults, RPCError

from ha.rmd.core.vital import ADVICE
from ha.rmd.io.loop import RootSupervisor
from ha.rmd.io.process import Worker

ASK_AGAIN_S = 0.05
"""The polling interval of an unfinished call, the same as in supervisor."""


class RootInterface(SupervisorNamespaceRPCInterface):
    def __init__(self, supervisord: RootSupervisor) -> None:
        super().__init__(supervisord)
        self._workers = supervisord.workers
        self._channel = supervisord.channel

    def reloadConfig(self) -> Any:
        """Reread the stanzas. rmd extends its heartbeat deadline meanwhile, because looking up a user can be slow."""
        self._channel.beat(busy=True)
        try:
            return super().reloadConfig()
        finally:
            self._channel.beat()

    def stopProcess(self, name: str, wait: bool = True) -> Any:
        self._update("stopProcess")
        _, worker = self._getGroupAndProcess(name)
        if worker is not None and worker.awaits_demand:
            worker.on_demand = False
            return True
        if worker is None or not worker.recovery.vital or worker.state not in RUNNING_STATES:
            return super().stopProcess(name, wait)
        former = worker.pid
        self._workers.stop_manually(worker)
        # Compare pids, because the worker is restarted before its state STOPPED can be seen.
        return self._deferred(lambda: NOT_DONE_YET if wait and former and worker.pid == former else True)

    def stopProcessGroup(self, name: str, wait: bool = True) -> Any:
        """Stop a group, but refuse if it is vital and `supervisorctl update` is about to remove or replace it."""
        _, changed, removed = self.supervisord.diff_to_active()
        if any(config.name == name for config in (*changed, *removed)):
            workers = self.supervisord.process_groups[name].processes.values()
            if any(worker.recovery.vital and worker.is_wanted for worker in workers):
                text = f"{name} is vital (HA_VITAL): apply its stanza with rmd --reload, which leaves resources running"
                raise RPCError(Faults.FAILED, text)
        return super().stopProcessGroup(name, wait)

    def startProcess(self, name: str, wait: bool = True) -> Any:
        """Start a process. This also succeeds for a vital worker that rmd has already restarted after a manual stop."""
        self._update("startProcess")
        _, worker = self._getGroupAndProcess(name)
        if worker is None or worker.name not in self._workers.manual_stops:
            return super().startProcess(name, wait)
        self._workers.manual_stops.started(worker.name)
        if not worker.is_wanted:
            return super().startProcess(name, wait)

        def runs() -> Any:
            if worker.state == ProcessStates.BACKOFF or not worker.is_wanted:
                raise RPCError(Faults.ABNORMAL_TERMINATION, name)
            return NOT_DONE_YET if wait and worker.state != ProcessStates.RUNNING else True

        return self._deferred(runs)

    def startProcessGroup(self, name: str, wait: bool = True) -> Any:
        self._update("startProcessGroup")
        if name not in self.supervisord.process_groups:
            raise RPCError(Faults.BAD_NAME, name)
        return self._start_all([pair for pair in self._getAllProcesses() if pair[0].config.name == name], wait)

    def startAllProcesses(self, wait: bool = True) -> Any:
        self._update("startAllProcesses")
        return self._start_all(self._getAllProcesses(), wait)

    def _start_all(self, processes: list[tuple[Any, Worker]], wait: bool) -> Any:
        def is_to_start(worker: Worker) -> bool:
            return bool(isNotRunning(worker)) or worker.name in self._workers.manual_stops

        return self._deferred(make_allfunc(processes, is_to_start, self.startProcess, wait=wait))

    def _interpretProcessInfo(self, info: dict[str, Any]) -> str:
        """Return a process's description for `supervisorctl status`, with a note if rmd starts it by itself."""
        if (worker := self._workers.find(info["name"])) is not None and worker.awaits_demand:
            return "Starts on demand"
        description: str = super()._interpretProcessInfo(info)
        if info["name"] in self._workers.manual_stops:
            return f"{description}; vital, so restarted after a manual stop. {ADVICE}"
        return description

    def _deferred(self, answer: Callable[[], Any]) -> Callable[[], Any]:
        vars(answer).update(delay=ASK_AGAIN_S, rpcinterface=self)
        return answer
