# SPDX-License-Identifier: GPL-2.0-or-later
"""Asks the controller's takeover verdict about lost nodes, and writes its result into a CIB."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property

from lxml.etree import _Element as Element

from ha.cib.language.node_names import node_key
from ha.cib.language.survivor import Survivor
from ha.client.problems import Problem, error
from ha.crm.model.configuration import Configuration
from ha.crm.model.recovery import verdict
from ha.crm.model.recovery.commitments import commitments_for
from ha.crm.model.status import NodeRecord, Status
from ha.pe.simulate.edited_cib import EditedCib


class Takeover:
    """The verdicts in an idle cluster with this <status>, whose stop commitments match its configuration."""

    def __init__(
        self, status: Element, configuration: Configuration, skew_ms: int, watchdog_wait_ms: int, *, is_pair: bool
    ) -> None:
        self._status, self._configuration, self._is_pair = status, configuration, is_pair
        self._settings = verdict.RecoverySettings((configuration,), skew_ms, watchdog_wait_ms)

    def record_of(self, name: str) -> NodeRecord:
        return self._records[node_key(name)]

    def held_by(self, name: str) -> Survivor:
        """Return the record that this node would have as a survivor."""
        return Status.read(self._status).held_by([self.record_of(name).name])

    def verdicts(self, lost: Sequence[str]) -> dict[str, verdict.Verdict]:
        """Return the verdict on each node at the moment when these are lost together."""
        keys = set(map(node_key, lost))
        unreachable = [each for key, each in self._records.items() if key in keys or each.is_pending_recovery]
        loss = verdict.Loss(since=0, was_clean=False)
        return {
            name: verdict.recovery_verdict(loss, self.record_of(name), unreachable, self._settings, now=0)
            for name in lost
        }

    def write_commitments(self, cib: EditedCib) -> None:
        """Record the members' stop commitments, which the scheduler follows without quorum."""
        for record in self._records.values():
            if (commitment := record.commitment) is not None:
                cib.node_state(record.name).attrib.update(list(commitment.attributes().items()))

    @cached_property
    def _records(self) -> dict[str, NodeRecord]:
        records = Status.read(self._status).cluster_nodes
        if not self._configuration.stonith_enabled:
            members = [each for each in records.values() if each.in_cluster and not each.is_pending_recovery]
            for each in members:
                _ = each.resources  # parses the history, without which no failure counts
            due = commitments_for(members, self._configuration, with_new_failures=True, is_pair=self._is_pair)
            for name, commitment in due.items():
                records[name].attributes.update(commitment.attributes())
        return {node_key(name): record for name, record in records.items()}


def apply_verdict(cib: EditedCib, name: str, decided: verdict.Verdict) -> Problem | None:
    """Give the node the state that it has once the takeover grace is over. Return why resources stay there, if any."""
    match decided:
        case verdict.HasLeft():
            cib.set_node(name, up=False)
        case verdict.NeedsConfirmation(reason):
            return _leave_to_operator(cib, name, reason)
        case verdict.WaitUntil(left_running=kept) | verdict.RecoverNow(left_running=kept) if kept:
            for resource, history in list(cib.histories(cib.node_state(name)).items()):
                if resource not in kept:
                    cib.forget_history(name, history)
            return _leave_to_operator(cib, name, "unmanaged or blocked, or tied to such a resource")
        case verdict.WaitUntil() | verdict.RecoverNow():
            cib.set_node(name, up=False).set("expected", "member")
            cib.forget_node(name)
        case verdict.Fence():
            cib.set_node(name, up=False).set("expected", "member")
    return None


def _leave_to_operator(cib: EditedCib, name: str, why: str) -> Problem:
    cib.node_state(name).set("awaited", why)
    text = f"fencing is disabled, and {name} would not stop it by itself ({why})"
    remedy = f"make sure that {name} is powered off, then: ha fencing confirm {name}"
    return error("node-unreachable", [name], text, remedy)
