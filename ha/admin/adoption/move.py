# SPDX-License-Identifier: GPL-2.0-or-later
"""The steps of a move, in order. Each does only what is still missing."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Mapping

from lxml import etree
from lxml.etree import _Element as Element
from msgspec.structs import replace

from ha.admin.adoption import carried, maintenance, model, readiness
from ha.admin.adoption.model import COMMAND, OTHER, Manager, Record, Store
from ha.admin.adoption.survey import Survey
from ha.admin.adoption.tools import Tools
from ha.admin.kit.cib_text import absent_nodes, parsed, view
from ha.admin.kit.peers import Peers
from ha.admin.kit.progress import Report
from ha.cib.language.node_names import node_key
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.plan.model import Step
from ha.client.process.clock import wait_while
from ha.client.proposals import enumerate_names
from ha.pe.model.cluster import Cluster

POLL_S = 0.5
END_MAINTENANCE = f"crm_attribute --name {maintenance.OPTION} --delete"
UNFINISHED = (
    "The move is unfinished. Services keep running, but in maintenance mode nothing monitors or recovers them.\n"
)


def way_out(target: Manager) -> str:
    """Return the remedy for an unfinished move to this manager."""
    back = OTHER[target]
    return f"To go on, remove the cause and run: {COMMAND[target]}\nTo return to {back}, run: {COMMAND[back]}"


class Move:
    """Carries out the move that a survey has found no blocker for.

    `report` receives a line as each step begins. `timeout_s` limits each wait.
    """

    def __init__(
        self, survey: Survey, peers: Peers, tools: Mapping[Manager, Tools], *, report: Report, timeout_s: float
    ) -> None:
        assert not survey.is_blocked
        self._survey, self._peers, self._report, self._timeout_s = survey, peers, report, timeout_s
        self._target, self._source = survey.target, OTHER[survey.target]
        self._old, self._new = tools[self._source], tools[self._target]
        self.is_unfinished = survey.record is not None
        """True from the start of maintenance mode until its end."""

    def run(self) -> bool:
        """Move the cluster, and return True if it stays in a maintenance that was set before. Raises ClientError."""
        if self._survey.is_done:
            self._peers.send(Store(None), [name for name, state in self._survey.states.items() if state.record])
            return False
        record = self._swap(self._prepare())
        self._report("waiting for all nodes to join and to probe their resources")
        self._await(lambda _, cluster: absent_nodes(cluster, record.nodes), "these nodes have not joined")
        self._enter_maintenance(self._new)
        self._restore_status(record)
        self._await_probes()
        self._connect_remote_nodes(record)
        self._restore_remote_attributes(record)
        self._peers.send(Store(replace(record, serial=record.serial + 1, carried=None)), record.nodes)
        if not record.was_in_maintenance:
            self._harmless_plan()
            self._require_services(record)
            self._report("ending maintenance mode: the plan disturbs no service")
        self._restore_maintenance(record)
        self.is_unfinished = False
        self._peers.send(Store(None), record.nodes)
        self._new.await_idle(self._timeout_s)
        return record.was_in_maintenance

    def _prepare(self) -> Record:
        """Put the old manager into maintenance, and store the record on all nodes."""
        record = self._survey.record
        if not self._survey.is_whole:
            assert record is not None, "only an unfinished move begins on a part of the cluster"
            self._peers.send(Store(record), record.nodes)
            if self._survey.states[self._peers.own].manager == self._source and self._survey.cib is not None:
                self._enter_maintenance(self._old)
            return record
        record = self._store_record(record)  # first, so that a repeated move knows whose maintenance it is
        self._report("setting maintenance mode")
        self._enter_maintenance(self._old)
        self._old.await_idle(self._timeout_s)
        stored = max(state.stored_epochs for state in self._survey.states.values())
        if self._target == "Heartbeat" and stored >= carried.epochs_of(parsed(self._old.query())):
            # Heartbeat would prefer the CIB that it has from an earlier run.
            self._old.modify(etree.Element("cib", admin_epoch=str(stored[0] + 1)))
        return self._store_record(record)

    def _store_record(self, earlier: Record | None) -> Record:
        has_start_state = any(state.has_start_state for state in self._survey.states.values())
        record = carried.recorded(*_read(self._old), earlier, has_start_state=has_start_state)
        self._peers.send(Store(record), record.nodes)
        return record

    def _enter_maintenance(self, tools: Tools) -> None:
        cib = parsed(tools.query())
        if not maintenance.is_on(cib, None):  # one that a rule has set could end during the move
            tools.modify(maintenance.setting(cib, "true"))
        self.is_unfinished = True
        if maintenance.has_overrides(cib):
            tools.delete(maintenance.OVERRIDES)

    def _restore_maintenance(self, record: Record) -> None:
        if record.maintenance_text is None:
            self._new.delete(maintenance.PAIR)
        else:
            self._new.modify(maintenance.setting(parsed(self._new.query()), record.maintenance_text))

    def _swap(self, record: Record) -> Record:
        """Replace the manager on all nodes, and return the record with the old manager's last tickets.

        The two never run at the same time, since neither sees the other's nodes. The DC stops last: Pacemaker 2.1.5
        can hang in an election on a node that stops at the same moment as the DC.
        """
        nodes = [name for name, state in self._survey.states.items() if state.manager != self._target]
        if not nodes:
            return record
        old = [name for name in nodes if self._survey.states[name].manager == self._source]
        dc = view(self._survey.cib).dc if self._survey.cib is not None else None
        last = [name for name in old if dc is not None and name == node_key(dc.name)] or old[:1]
        self._report(f"stopping {self._source} on {', '.join(nodes)}")
        self._peers.send(model.Stop(self._source), [name for name in nodes if name not in last])
        if last and self._survey.cib is not None:
            record = self._update_tickets(record, last[0])
        self._peers.send(model.Stop(self._source), last)
        self._report(f"starting {self._target} on {', '.join(nodes)}")
        self._peers.send(model.Switch(self._target), nodes)
        self._peers.send(model.Start(self._target), nodes)
        return record

    def _update_tickets(self, record: Record, node: str) -> Record:
        """Store and return the record with this node's tickets, which may have been revoked since it was made."""
        if record.carried is None or not record.carried.tickets:
            return record
        cib = parsed(self._peers.ask(node, model.GetCib(), str).encode())
        updated = carried.with_tickets_of(cib, record.carried, int(time.time()))
        if updated.tickets != record.carried.tickets:
            record = replace(record, serial=record.serial + 1, carried=updated)
            self._peers.send(Store(record), record.nodes)
        return record

    def _restore_status(self, record: Record) -> None:
        if record.carried is None:
            return
        cib, cluster = _read(self._new)
        if (tickets := carried.missing_tickets(record.carried, cib, cluster.now)) is not None:
            self._report(f"restoring the tickets {enumerate_names(record.carried.tickets)}")
            self._new.modify(tickets)
        if record.carried.standby:
            self._new.await_idle(self._timeout_s)  # a node applies its start state after it has joined
            for node, is_on in carried.changed_standby(record.carried, parsed(self._new.query())).items():
                self._new.set_standby(node, is_on)

    def _connect_remote_nodes(self, record: Record) -> None:
        cib, cluster = _read(self._new)
        if not (wanted := readiness.missing_connections(cluster, record)):
            return
        self._report(f"connecting to the remote nodes {enumerate_names(wanted)}")
        self._new.modify(maintenance.overrides(cib, record.connections))
        try:
            for step in self._harmless_plan():
                if step.operation == "start" and step.resource in wanted:  # a failed start would get the host fenced
                    self._peers.send(model.TryConnection(step.resource), [node_key(step.node)])
            self._new.modify(maintenance.setting(cib, "false"))
            self._new.await_idle(self._timeout_s)
        finally:
            self._enter_maintenance(self._new)
        self._await_probes()

    def _restore_remote_attributes(self, record: Record) -> None:
        cib, cluster = _read(self._new)
        for node, name, value in carried.missing_attributes(record, cib, cluster):
            self._new.set_transient(node, name, value)
        self._await(
            lambda cib, cluster: [name for _, name, _ in carried.missing_attributes(record, cib, cluster)],
            "these attributes of remote nodes are not in the CIB",
        )

    def _await_probes(self) -> None:
        self._new.await_idle(self._timeout_s)
        self._await(
            lambda cib, cluster: readiness.unprobed_nodes(cib, cluster, self._new.plan(cib)),
            "these nodes have not probed all resources",
        )

    def _harmless_plan(self) -> list[Step]:
        """Return the plan for the end of maintenance mode. Raises ClientError if it disturbs a service."""
        cib, cluster = _read(self._new)
        plan = self._new.plan(maintenance.ended(cib))
        if actions := ", ".join(readiness.described(readiness.disturbances(cluster, plan))):
            raise self._refusal(f"without maintenance mode, {self._target} would {actions}")
        return plan

    def _require_services(self, record: Record) -> None:
        if missing := readiness.missing_services(view(self._new.query()), record):
            raise self._refusal(f"{self._target} does not find these resources running: {', '.join(missing)}")

    def _refusal(self, problem: str) -> ClientError:
        accept = f"To accept that, run: {END_MAINTENANCE} && {COMMAND[self._target]}"
        return ClientError(Exit.ERROR, f"{problem}. ", f"See: crm_mon -1rf\n{accept}")

    def _await(self, missing: Callable[[Element, Cluster], Collection[str]], text: str) -> None:
        """Wait until `missing` returns nothing for the new manager's CIB."""

        def obstacle() -> str:
            try:
                names = missing(*_read(self._new))
            except ClientError as error:  # the manager is still starting
                return str(error)
            return f"{text}: {', '.join(names)}" if names else ""

        if problem := wait_while(obstacle, self._timeout_s, POLL_S):
            raise ClientError(Exit.TIMEOUT, f"after {self._timeout_s:g} s, {problem}")


def _read(tools: Tools) -> tuple[Element, Cluster]:
    data = tools.query()
    return parsed(data), view(data)
