# SPDX-License-Identifier: GPL-2.0-or-later
"""Fences the absent peer of a node that has started alone, but only if its devices report it as off (FenceIfOff).

A peer that is on may be running the resources behind a broken network, so it is left alone. The devices must meet the
conditions of `power_questions`. In particular, a test must once have found the peer on, because a wrong outlet is off
too, and its fencing succeeds. Those results are stored, so a test from before the boot counts.

The answer "off" never counts as a fencing. The action is "off", because a reboot would power on a machine that somebody
may have switched off for repair.
"""

from __future__ import annotations

from ha.ccm.msg import View
from ha.lib.machine import Outbox
from ha.stonith.core.cluster import CRMD
from ha.stonith.core.coordinator import Coordinator
from ha.stonith.core.device_test_run import CALL_TIMEOUT_MS
from ha.stonith.core.executor import Executor, Task
from ha.stonith.core.power_questions import PowerQuestions, read_answer
from ha.stonith.model.device import Device
from ha.stonith.model.execution import FenceAgentResult
from ha.stonith.msg import FenceIfOff, FenceNode

CAUSE = "it is reported as off, and this node ran last"


class AbsentPeer:
    def __init__(
        self, outbox: Outbox, node: str, executor: Executor, power: PowerQuestions, coordinator: Coordinator
    ) -> None:
        self._outbox, self._node = outbox, node
        self._executor, self._power, self._coordinator = executor, power, coordinator
        self._view: View | None = None
        self._is_asking = False
        self.missing_proof: dict[str, str] = {}
        """See `FencingStatus.missing_proof`."""

    def on_view(self, view: View | None) -> None:
        self._view = view
        awaited = view.votes.keys() - view.names() if view is not None and view.needs_proof else ()
        self.missing_proof = {node: self.missing_proof.get(node, "") for node in awaited}

    def on_request(self, request: FenceIfOff) -> None:
        if self._is_asking or not self._is_wanted(request):
            return
        question = self._power.question_about(request.target)
        if question.obstacle:
            self._wait(request.target, question.obstacle)
        else:
            self._ask(request, question.devices, 0)

    def _is_wanted(self, request: FenceIfOff) -> bool:
        """Return False if the view has changed since the request, or the target is being fenced already."""
        is_current = self._view is not None and self._view.id == request.view and request.target in self.missing_proof
        return is_current and all(each.target != request.target for each in self._coordinator.pending())

    def _ask(self, request: FenceIfOff, devices: tuple[Device, ...], index: int) -> None:
        device, self._is_asking = devices[index], True
        task = Task(
            kind="drill", key=f"power {device.id} {request.request_id}", device=device, action="status",
            target=request.target, timeout_ms=device.timeout_ms("status", CALL_TIMEOUT_MS), requester=self._node,
            on_end=lambda result: self._on_answer(request, devices, index, result),
        )  # fmt: skip
        self._executor.submit(task)

    def _on_answer(
        self, request: FenceIfOff, devices: tuple[Device, ...], index: int, result: FenceAgentResult
    ) -> None:
        self._is_asking, target = False, request.target
        if not self._is_wanted(request) or self._power.question_about(target).devices != devices:
            return
        status, text = read_answer(devices[index].id, target, result)
        if status != "off":
            self._wait(target, text)
        elif index + 1 < len(devices):
            self._ask(request, devices, index + 1)
        else:
            self.missing_proof[target] = f"{text}, but its fencing has not succeeded yet"
            fencing = FenceNode(
                request_id=request.request_id, target=target, action="off", timeout_ms=request.timeout_ms,
                view=request.view, cause=CAUSE,
            )  # fmt: skip
            self._coordinator.fence(fencing, CRMD)

    def _wait(self, target: str, reason: str) -> None:
        if self.missing_proof[target] != reason:
            self.missing_proof[target] = reason
            self._outbox.log("notice", f"not going on without {target}: {reason}")
