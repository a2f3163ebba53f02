# SPDX-License-Identifier: GPL-2.0-or-later
"""The phases of a trial: lock the resource, validate it, let it run, let it stop, and remove the trial's settings."""

from __future__ import annotations

import os
import secrets
import time
from collections.abc import Callable
from functools import partial

from lxml.etree import _Element as Element

from ha.cib.model.sections import configuration_of
from ha.client import changes
from ha.client.drill.trial_actions import VALIDATE, Action, Members
from ha.client.editing import failures
from ha.client.editing.draft import Draft
from ha.client.editing.editor import Editor
from ha.client.editing.values import TRIAL_ID_PREFIX
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.plan.model import Plan
from ha.client.process.clock import Clock
from ha.client.proposals import enumerate_names
from ha.client.source.idle import await_idle
from ha.client.source.workers import require_running_cluster
from ha.client.trial import planning, settings
from ha.client.trial.settings import LEASE_S, Lock, Phase, Setup
from ha.ipc.client import NotConnected
from ha.pe.model.cluster import Resource
from ha.root import Root

POLL_EVERY_S = 0.2
RENEW_EVERY_S = LEASE_S / 3
VALIDATION_MARGIN_S = 30
"""How long a validation may wait for its turn in lrmd."""

IdleWait = Callable[[Root, float, Callable[[], None]], bool]
"""A function like `ha.client.source.idle.await_idle`."""
_AWAIT_IDLE: IdleWait = partial(await_idle, unless_stalled=True)


class Trial:
    """One trial of a disabled resource. Creating it changes nothing. All methods raise ClientError."""

    def __init__(
        self, root: Root, name: str, node: str | None = None, *, timeout_s: float = changes.DEFAULT_TIMEOUT_S,
        clock: Clock = time, idle_wait: IdleWait = _AWAIT_IDLE,
    ) -> None:  # fmt: skip
        self._root, self._name, self._timeout_s = root, name, timeout_s
        self._clock, self._await_idle = clock, idle_wait
        self._id = TRIAL_ID_PREFIX + secrets.token_hex(4)
        cib = changes.current_cib(root)
        editor = Editor(Draft(cib))
        self._node = editor.node(node) if node else None
        self.setup = planning.setup_for(root, cib, editor.whole_resource(name))
        self.actions: list[Action] = []
        self._members: Members | None = None
        self._on_action: Callable[[Action], None] | None = None
        self._phase: Phase | None = None
        self._written_at = self._polled_at = 0.0

    def plan(self) -> tuple[Setup, Plan]:
        """Return where the trial would run, and the plan of the start."""
        return planning.place(self._root, changes.current_cib(self._root), self._lock(), self.setup, self._node)

    def run(self, *, validate: bool = True, on_action: Callable[[Action], None] | None = None) -> None:
        """Run the trial, and fail (1) if an action does. After any exception, the resource is stopped first."""
        require_running_cluster("a trial")
        self._settle()
        if not self._has_failures() and not self._locks():
            self.plan()  # a refusal should come before the first write
        self._members = members = Members(self._root, self._editor().cluster, self._id, self.setup.primitives)
        self._on_action = on_action
        try:
            self._begin()
            if validate:
                self._validate(members)
            if not self._failed():
                self._start(members)
            self._end()
        except BaseException as error:
            if not isinstance(error, ClientError):
                self._on_action = None  # the terminal may be gone
            self._end()
            raise
        self._require_success()

    def _begin(self) -> None:
        """Lock the resource. That stops what an abandoned trial still runs. Then forget earlier failures."""

        def locked() -> Plan:
            cib = changes.current_cib(self._root)
            self.setup = planning.setup_for(self._root, cib, Editor(Draft(cib)).whole_resource(self._name))
            return self._plan_phase("locked", cib)

        self._phase = "locked"  # the write may take effect although it raises
        self._write(locked)
        self._settle()
        planning.require_unblocked(self._parts(), Exit.ERROR)
        planning.require_disabled(self._name, self._parts())
        self._forget_failures()

    def _validate(self, members: Members) -> None:
        allowed = planning.allowed_nodes(changes.current_cib(self._root), self.setup)
        deadline = self._clock.monotonic() + VALIDATION_MARGIN_S
        deadline += max((members.validate(*each) for each in allowed), default=0)
        awaited = {(part.xml_id, node.name) for part, node in allowed}
        while awaited := awaited - {(each.resource, each.node) for each in self.actions if each.action == VALIDATE}:
            self._clock.sleep(POLL_EVERY_S)
            self._poll()
            if self._clock.monotonic() > deadline:
                nodes = enumerate_names(sorted(node for _, node in awaited))
                raise ClientError(Exit.TIMEOUT, f"no result of the validation has come from {nodes}", "see ha status")

    def _start(self, members: Members) -> None:
        unplaced = self.setup

        def started() -> Plan:
            self.setup, plan = planning.place(self._root, self._locked_cib(), self._lock(), unplaced, self._node)
            members.require(self.setup.node)
            return plan

        self._phase = "running"
        self._write(started)
        self._settle()

    def _end(self) -> None:
        """Let the resource stop, and remove the settings, unless a failure still needs them. It may be repeated."""
        if self._phase is None or self._id not in {each.id for each in self._locks()}:
            return
        try:
            if self._phase == "running":
                self._enter("stopping")
            self._settle()
            self._members = None  # the probes after the cleanup are not part of the trial
            if not self._active_nodes():
                self._forget_failures()
            if nodes := self._active_nodes():
                planning.require_unblocked(self._parts(), Exit.ERROR)
                raise ClientError(
                    Exit.ERROR, f"{self._name} has not stopped on {nodes}", f"see ha explain {self._name}"
                )
            self._write(
                partial(changes.plan_edit, self._root, lambda cib: settings.clear(configuration_of(cib), self._id))
            )
        except ClientError as error:
            self._phase = None
            self._write(lambda: self._plan_phase("left", self._locked_cib()))
            raise ClientError(error.code, "\n".join([*self._failed(), str(error)])) from error

    def _require_success(self) -> None:
        if failed := self._failed():
            raise ClientError(Exit.ERROR, "\n".join([*failed, f"{self._name} has failed the trial, and is stopped"]))
        done = {(each.action, each.resource) for each in self.actions if each.node == self.setup.node}
        expected = ((action, name) for action in ("start", "monitor", "stop") for name in self.setup.primitives)
        if missing := [f"{action} of {name}" for action, name in expected if (action, name) not in done]:
            text = f"the trial is incomplete: {self.setup.node} has reported no {enumerate_names(missing)}"
            raise ClientError(Exit.ERROR, f"{text}. {self._name} is stopped", "see ha status")

    def _failed(self) -> list[str]:
        """Describe the failed actions. A failed probe does not count on a node that may not run the resource."""
        failed = [each for each in self.actions if each.result == "failed"]
        allowed = {each.node for each in self.actions if each.action == VALIDATE}
        counted = (each for each in failed if each.action != "probe" or each.node in allowed)
        return [f"{each.action} of {each.resource} failed on {each.node}: {each.reason}" for each in counted]

    def _forget_failures(self) -> None:
        """Clean up, so that no failure keeps the resource off a node, or gets its usual on-fail after the trial."""
        if self._has_failures():
            editor = self._editor()
            for name in dict.fromkeys(each.id if each.unique else each.xml_id for each in self._parts()):
                failures.forget(self._root, editor, name, None, alone=True)
            self._settle()

    def _settle(self) -> None:
        def while_busy() -> None:
            if self._clock.monotonic() > self._polled_at + POLL_EVERY_S:
                self._poll()

        with ClientError.wrapping(NotConnected, Exit.NOT_CONNECTED):
            is_idle = self._await_idle(self._root, self._clock.monotonic() + self._timeout_s, while_busy)
        if not is_idle:
            text = f"the cluster was still busy after {self._timeout_s:g} s, so the trial is given up"
            raise ClientError(Exit.TIMEOUT, f"{text}. {self._name} stays disabled", "see ha status")
        self._poll(renews=False)

    def _poll(self, *, renews: bool = True) -> None:
        """Collect new results, and renew the lease when that is due."""
        for action in self._members.fetch() if self._members is not None else ():
            self.actions.append(action)
            if self._on_action is not None:
                self._on_action(action)
        self._polled_at = self._clock.monotonic()
        if renews and self._phase is not None and self._polled_at > self._written_at + RENEW_EVERY_S:
            self._enter(self._phase)

    def _enter(self, phase: Phase) -> None:
        self._write(lambda: self._plan_phase(phase, self._locked_cib()))
        self._phase = phase

    def _plan_phase(self, phase: Phase, cib: Element) -> Plan:
        return changes.plan_edit(
            self._root, lambda new: settings.put(configuration_of(new), self._lock(), self.setup, phase), cib=cib
        )

    def _write(self, planned: Callable[[], Plan]) -> None:
        """Write a phase. `planning` has refused a trial that disturbs a service, and its end must always be written."""
        changes.write_replanned(planned(), planned, partial(changes.write, self._root, force=True))
        self._written_at = self._clock.monotonic()

    def _lock(self) -> Lock:
        return Lock(self._id, self._root.node_name(), os.getpid(), int(self._clock.time()) + LEASE_S)

    def _locks(self) -> set[Lock]:
        return settings.locks(configuration_of(changes.current_cib(self._root)), self.setup.primitives)

    def _locked_cib(self) -> Element:
        cib = changes.current_cib(self._root)
        if all(each.id != self._id for each in settings.locks(configuration_of(cib), self.setup.primitives)):
            raise ClientError(
                Exit.ERROR, f"another change has ended the trial of {self._name}", "see ha config history"
            )
        return cib

    def _editor(self) -> Editor:
        return Editor(Draft(changes.current_cib(self._root)))

    def _parts(self) -> list[Resource]:
        return planning.parts_of(self._editor().cluster, self.setup.primitives)

    def _active_nodes(self) -> str:
        return enumerate_names(node.name for each in self._parts() for node in each.active)

    def _has_failures(self) -> bool:
        return any(
            each.resource_id.partition(":")[0] in self.setup.primitives for each in self._editor().cluster.failed
        )
