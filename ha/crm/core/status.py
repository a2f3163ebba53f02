# SPDX-License-Identifier: GPL-2.0-or-later
"""Writes who is in and what ran where into the CIB's status. The DC only.

The copy held here is the truth for joined members: when the CIB has been read again (a new view, a replaced CIB), what
it lacks of that copy is written again. All changes of one step leave in one write.

Most of the status is not synced to disk: every node tells it anew when it joins. What is needed of a node that does not
come back after a power cut is (P1): that it had joined, what it may leave running, and an order that is recorded
before it is given.
"""

from __future__ import annotations

import itertools
from collections.abc import Container, Iterable, Mapping
from typing import TYPE_CHECKING
from xml.sax.saxutils import quoteattr

from lxml import etree
from msgspec.structs import replace

from ha.cib.language.history import JOIN, LAST_FAILURE, OK, TransitionKey, parse_transition_key
from ha.crm.core.context import Context
from ha.crm.model.change import Meaning
from ha.crm.model.history import (
    call_id,
    changed_s,
    ending_entry,
    entries,
    is_ending,
    is_failure,
    is_held,
    leaves_active,
    lock_after,
    pending_entry,
)
from ha.crm.model.status import GRACE, Status
from ha.crm.msg import AgentTraits
from ha.lrm.msg import OperationResult, RunOperation
from ha.pe.model.pledges import ATTRIBUTES, Pledge

if TYPE_CHECKING:
    from ha.crm.core.crmd import Crmd

MEMBER = {"in_ccm": "true", "crmd": "online", "join": "member", "expected": "member", "crm-debug-origin": JOIN}
ARRIVING = {"in_ccm": "true", "crmd": "offline", "join": "down", "crm-debug-origin": "view"}
LOST = {"in_ccm": "false", "crmd": "offline", "join": "down", "crm-debug-origin": "view"}
GONE = {"in_ccm": "false", "crmd": "offline", "join": "down", "expected": "down", "crm-debug-origin": "view"}
LEFT = {**GONE, "crm-debug-origin": "left"}
"""People are told by it that nothing is wrong with the node."""

ON_THEIR_WAY = 2
"""Writes at a time. Each costs every node some milliseconds, more with each resource that the node has."""

LEAVES_THE_LAST_RESULT = frozenset({"monitor", "stop", "demote", "migrate_from", "reload", "reload-agent"})
"""Operations under way that do not hide the last result from the policy engine (P1): until a stop has succeeded the
resource is where it was started, whatever a probe that waits behind the stop will find, and until a demotion has, it is
promoted there."""


CHANGES_ROLE = frozenset({"promote", "demote"})
"""The LRM ends the recurring operations of the resource with these."""


class StatusKeeper:
    def __init__(self, crmd: Crmd) -> None:
        self.crmd = crmd
        self.context: Context = crmd.context
        self.copy = Status()
        self.cluster: dict[str, str] = {}
        self._nodes_changed = False
        self._must_last = False
        self._ended: set[tuple[str, str, str]] = set()

    # The copy --------------------------------------------------------------------------------------------------------

    def read(self, root: etree._Element) -> None:
        """The CIB as it is now; for members that stayed ours is newer."""
        ours, self.copy = self.copy, Status.read(root.find("status"))
        self.cluster = {name: root.get(name, "") for name in ("have-quorum", "dc-uuid")}
        self.crmd.timeline.on_status(self.copy.nodes)
        for node in self.context.members():
            record = ours.nodes.get(node)
            if record is None or not self.crmd.join.is_confirmed(node):
                continue
            mine = self.copy.node(node, self.node_id(node))
            for name in [n for n in mine.resources if n not in record.resources]:
                self.copy.drop_resource(node, name)
            for name, kept in record.resources.items():
                known = mine.resources[name].operations if name in mine.resources else {}
                for number in [n for n in known if n not in kept.operations]:
                    self.copy.drop_operation(node, name, number)
                self.copy.put(node, kept.resource, kept.operations.values())
                self.copy.set_lock(node, name, kept.lock)

    def forget(self) -> None:
        self.copy = Status()

    def node_id(self, node: str) -> str:
        """As the nodes section has it, else as the status has it, else a number that is the node's from now on: crmsh
        finds nodes in the CIB by the numeric ids of `crm_node -l`."""
        known = self.crmd.ground.configuration.node_ids.get(node)
        if known is None:
            self._number_nodes(node)
            known = self.copy.nodes[node].id
        return known

    def _number_nodes(self, node: str) -> None:
        """All that have no id yet, in the order of their names: whoever is asked for first, in one view the same CIB
        gives them the same numbers, also while the first write of them is under way."""
        known = self.crmd.ground.configuration.node_ids
        taken = {*known.values(), *(record.id for record in self.copy.nodes.values())}
        numbers = (str(n) for n in itertools.count(1) if str(n) not in taken)
        for name in sorted({*self.context.members(), node}):
            if name not in known and name not in self.copy.nodes:
                self.copy.node(name, next(numbers))

    def uname(self, node_id: str) -> str:
        for name, known in self.crmd.ground.configuration.node_ids.items():
            if known == node_id:
                return name
        return node_id

    def ids_of_gone(self) -> set[str]:
        return {record.id for record in self.copy.nodes.values() if not record.in_cluster}

    # Nodes -----------------------------------------------------------------------------------------------------------

    def set_member(self, node: str) -> bool:
        self.copy.node(node, self.node_id(node))
        changed = self._set_state(node, MEMBER)
        self._must_last |= changed
        return changed

    def set_arriving(self, node: str) -> bool:
        """In the view, not joined. What was expected of a node that was lost stays: it may still run resources (P1)."""
        known = self.copy.node(node, self.node_id(node)).attributes
        return self._set_state(node, {**ARRIVING, "expected": known.get("expected", "down")})

    def set_expected_down(self, node: str) -> bool:
        return node in self.copy.nodes and self._set_state(node, {"expected": "down"})

    def set_awaited(
        self, node: str, why: str, expected: str = "member", left_running: Iterable[str] = (), grace_ms: int = 0
    ) -> bool:
        """Out of reach, and it may still run what it ran: the policy engine leaves that where it is (P1), and gives the
        node nothing to do. `left_running`: what it would not stop in any time. `grace_ms`: what the rest may take, as
        it was configured when the node was lost; the next DC reads that here."""
        state = {**MEMBER, "expected": expected, "awaited": why}
        names = " ".join(sorted(left_running))
        more = {"left_running": names, "awaited_ms": str(grace_ms) if grace_ms else ""}
        is_judged = expected == "down" or (self.context.view is not None and self.context.view.quorate)
        if why != GRACE and is_judged:
            self.set_pledge(node, None)  # nobody counts on another stop there; it would be out of date soon
        return self._set_state(node, {**state, **{name: value for name, value in more.items() if value}})

    def set_pledge(self, node: str, pledge: Pledge | None) -> None:
        record = self.copy.nodes[node]
        if pledge != record.pledge:
            wanted = dict.fromkeys(ATTRIBUTES, "") if pledge is None else pledge.attributes()
            self.copy.set_state(node, {n: value for n, value in wanted.items() if value or n in record.attributes})
            self._nodes_changed = True
            self._must_last |= record.in_cluster

    def keep_only(self, node: str, names: Iterable[str]) -> None:
        """The rest has been stopped there. What waits for the node's return goes on waiting."""
        known = self.copy.nodes[node].resources
        for name in [name for name in known if name not in names and not known[name].is_locked]:
            self.copy.drop_resource(node, name)

    def _set_state(self, node: str, attributes: dict[str, str]) -> bool:
        """Whether anything changed. Whoever comes or goes is worth an alert."""
        record = self.copy.nodes[node]
        for name in ("awaited", "awaited_ms", "left_running"):
            if record.attributes.get(name) and (record.is_awaited or "awaited" in attributes):  # else see `let_go`
                attributes = {name: "", **attributes}
        was_in = record.in_cluster
        changed = self.copy.set_state(node, attributes)
        self._nodes_changed |= changed
        if not record.in_cluster:
            self.set_pledge(node, None)  # it would be out of date when the node is back
        if record.in_cluster != was_in:
            self.crmd.alerts.node_changed(node, record.id, "member" if record.in_cluster else "lost")
        return changed

    def is_in_maintenance(self, node: str) -> bool:
        """By the configuration, or by a transient attribute."""
        record = self.copy.nodes.get(node)
        return self.crmd.ground.configuration.is_in_maintenance(node) or bool(record and record.maintenance)

    def may_end_maintenance(self, meaning: Meaning) -> bool:
        return any(
            record.id in meaning.emptied or any(each.pair_id in record.maintenance for each in meaning.written)
            for record in self.copy.nodes.values()
            if record.maintenance
        )

    def active_on(self, node: str) -> tuple[str, ...]:
        """What is known to run there, fence devices left out."""
        record = self.copy.nodes.get(node)
        resources = record.resources if record is not None else {}
        return tuple(
            sorted(
                name
                for name, each in resources.items()
                if each.resource.agent_class != "stonith" and leaves_active(each.operations.values())
            )
        )

    def awaits_probe(self, node: str) -> bool:
        record = self.copy.nodes.get(node)
        return record is not None and any(
            (entry.get("operation"), entry.get("interval"), entry.get("op-status")) == ("monitor", "0", "-1")
            for each in record.resources.values()
            for entry in each.operations.values()
        )

    def is_active(self, node: str, resource_id: str) -> bool:
        mine = self.copy.find(node, resource_id)
        return mine is not None and leaves_active(mine.operations.values())

    def active_of(self, node: str, primitives: Container[str]) -> tuple[str, ...]:
        """Those of them, or their instances, that run there."""
        return tuple(name for name in self.active_on(node) if name.partition(":")[0] in primitives)

    def let_go(self, node: str) -> None:
        """The node is told to leave. What it need not stop may be managed again before it has gone (P1)."""
        names = " ".join(self.active_on(node))
        if names != self.copy.nodes[node].attributes.get("left_running", ""):
            self._nodes_changed |= self.copy.set_state(node, {"left_running": names})

    def left_behind(self, node: str) -> tuple[str, ...]:
        """What runs on a node that has left in good order."""
        names = {*self._not_to_be_stopped(node), *self.copy.nodes[node].attributes.get("left_running", "").split()}
        return tuple(name for name in self.active_on(node) if name in names)

    def _not_to_be_stopped(self, node: str) -> tuple[str, ...]:
        if self.is_in_maintenance(node):
            return self.active_on(node)
        configuration = self.crmd.ground.configuration
        blocked = configuration.blocked_by(self.copy.nodes[node].failures())
        return self.active_of(node, configuration.left_running | blocked)

    def set_lost(self, node: str) -> bool:
        """Lost without a word: `expected` stays, so that the policy engine fences it if it can."""
        return node in self.copy.nodes and self._set_state(node, LOST)

    def set_left(self, node: str) -> bool:
        """Left in good order: its resources are stopped, its transient attributes are gone."""
        changed = node in self.copy.nodes and self._set_state(node, LEFT)
        return self._drop_transient(node) or changed

    def set_fenced(self, node: str) -> bool:
        """Confirmed down: nothing runs there any more."""
        self.copy.node(node, self.node_id(node))
        changed = self._set_state(node, GONE)
        changed = self.copy.drop_history(node) or changed
        return self._drop_transient(node) or changed

    def _drop_transient(self, node: str) -> bool:
        """attrd is told too; what it has written meanwhile must not outlive the node."""
        return self.copy.drop_transient(node)

    def write_cluster(self) -> None:
        """Quorum, DC and node entries; only what differs."""
        view = self.context.view
        assert view is not None, "a DC has a view"
        wanted = {"have-quorum": "1" if view.quorate else "0", "dc-uuid": self.node_id(self.context.node)}
        if wanted != self.cluster:
            self.cluster = wanted
            text = "".join(f" {name}={quoteattr(value)}" for name, value in wanted.items())
            self.crmd.ground.write("modify", xpath="/cib", xml=f"<cib{text}/>")
            self.crmd.scheduling.news(f"have-quorum={wanted['have-quorum']}")
        if not view.quorate:
            return  # the configuration cannot be changed now
        missing = [n for n in self.context.members() if n not in self.crmd.ground.configuration.node_ids]
        if missing:
            nodes = "".join(f"<node id={quoteattr(self.node_id(n))} uname={quoteattr(n)}/>" for n in missing)
            self.crmd.ground.write("modify", scope="nodes", xml=f"<nodes>{nodes}</nodes>")
        self._write_identity()

    def _write_identity(self) -> None:
        """dc-version and cluster-infrastructure, which clients look at; have-watchdog, by which the policy engine knows
        that nodes can be fenced without a device."""
        options = self.crmd.ground.configuration.options
        wanted = {"dc-version": self.crmd.version, "cluster-infrastructure": "heartbeat"}
        some_in_force = self.crmd.lease.some_in_force
        if some_in_force or (some_in_force is False and "have-watchdog" in options):
            wanted["have-watchdog"] = "true" if some_in_force else "false"
        stale = {name: value for name, value in wanted.items() if options.get(name) != value}
        if stale:
            pairs = "".join(
                f'<nvpair id="cib-bootstrap-options-{name}" name="{name}" value={quoteattr(value)}/>'
                for name, value in stale.items()
            )
            self.crmd.ground.write(
                "modify",
                scope="crm_config",
                xml=f'<crm_config><cluster_property_set id="cib-bootstrap-options">{pairs}</cluster_property_set>'
                "</crm_config>",
            )

    # History ---------------------------------------------------------------------------------------------------------

    def record(self, node: str, result: OperationResult, traits: AgentTraits | None = None) -> bool:
        """Whether the result tells something new."""
        if node not in self.copy.nodes:
            return False
        name = result.resource.id
        if result.deleted or result.is_killed_start:
            if self.copy.find(node, name) is None and result.operation in ("stop", "notify"):
                return False
            self.copy.leave_open(node, result.resource)  # neither is stopped (P1): a probe will tell
            return True
        changed = False
        found = entries(result, node, traits)
        if found and result.operation == "stop":
            changed = self._drop_recurring(node, name)
        if result.operation in CHANGES_ROLE:
            self._drop_recurring(node, name, before=result.call_id)
        changed = self.copy.put(node, result.resource, self._after_its_kin(node, name, found)) or changed
        mine = self.copy.nodes[node].resources.get(name)
        if mine is not None and mine.lock and leaves_active(mine.operations.values()):
            self.copy.set_lock(node, name, "0")  # the order tells nothing of it when the option is off by now
        elif lock := lock_after(result):
            self.copy.set_lock(node, name, lock)
        return self._drop_orders(node, result) or changed

    def forget_history(self, node: str, resource_id: str) -> None:
        """To be probed again. The entry of what may run there stays in the CIB, empty, until the node has told how it
        is: whoever is DC when it is lost before that knows by it."""
        record = self.copy.nodes[node].resources.get(resource_id)
        if record is not None and (not record.operations or leaves_active(record.operations.values())):
            self.copy.drop_operations(node, resource_id)
        else:
            self.copy.drop_resource(node, resource_id)

    def forget_failure(self, node: str, resource_id: str) -> None:
        """It has expired. A monitor that still fails does not say so again: without its entry it is begun anew."""
        mine = self.copy.find(node, resource_id)
        failure = mine.operations.get(resource_id + LAST_FAILURE) if mine is not None else None
        if mine is None or failure is None:
            return
        before = mine.operations.get(failure.get("operation_key", ""))
        if before is not None and (call_id(before), changed_s(before)) <= (call_id(failure), changed_s(failure)):
            self.copy.drop_operation(node, resource_id, before["id"])
        self.copy.drop_operation(node, resource_id, failure["id"])

    def recall(self, node: str) -> None:
        """The node was lost before it could tell: what ran there may run there still, in any role (P1). The policy
        engine knows that by a probe which is not answered."""
        for record in list(self.copy.nodes[node].resources.values()):
            if not record.operations:
                key = str(TransitionKey(0, 0, OK, self.crmd.te_uuid))
                probe = RunOperation(resource=record.resource, operation="monitor", timeout_ms=0, user_data=key)
                self.record_order(node, probe)

    def record_under_way(self, node: str, order: RunOperation) -> None:
        """An operation that the next decision does not wait for. What is not recorded is ordered again if need be."""
        record = self.copy.node(node, self.node_id(node))
        mine = record.resources.get(order.resource.id)
        last = record.newest if record.resources else 0
        if entry := self._under_way(node, order, mine.operations if mine is not None else {}, last + 1):
            self.copy.put(node, order.resource, [entry])

    def _under_way(
        self, node: str, order: RunOperation, history: Mapping[str, Mapping[str, str]], number: int
    ) -> dict[str, str] | None:
        """Its entry in the history of its resource; None for one that would hide more than it tells, and for a
        recurring one, which may be called off without a result."""
        if order.interval_ms:
            return None
        if order.operation == "stop" and not leaves_active(history.values()):
            # It has come by a live migration, say, and until the stop has succeeded it is there (P1).
            order = replace(order, operation="start")
        elif order.operation in ("stop", "demote") and is_held(history.values()):
            return ending_entry(order, node, number, self.context.unix_s())
        entry = pending_entry(order, node, number, self.context.unix_s())
        return None if order.operation in LEAVES_THE_LAST_RESULT and history else entry

    def record_order(self, node: str, order: RunOperation) -> None:
        """An operation that may be under way from now on."""
        record = self.copy.node(node, self.node_id(node))
        last = record.newest if record.resources else 0
        self.copy.put(node, order.resource, [pending_entry(order, node, last + 1, self.context.unix_s())])

    def _drop_orders(self, node: str, result: OperationResult) -> bool:
        """What its result has not taken the place of, and what an earlier transition ordered before a stop: the node
        has given that back. Returns whether there was any."""
        dropped = False
        name, ended = result.resource.id, parse_transition_key(result.user_data)
        has_stopped = result.operation == "stop" and not is_failure(result)
        mine = self.copy.nodes[node].resources.get(name)
        for number, entry in list(mine.operations.items()) if mine is not None else ():
            if entry.get("op-status") != "-1":
                continue
            ordered = parse_transition_key(entry.get("transition-key", ""))
            is_earlier = (
                ordered is not None
                and ended is not None
                and ordered.te_uuid == ended.te_uuid
                and ordered.transition_id < ended.transition_id
            )
            if (
                entry.get("transition-key") == result.user_data
                or _answers(result, entry)
                or (has_stopped and is_earlier)
            ):
                dropped = self.copy.drop_operation(node, name, number)
        return dropped

    def _after_its_kin(self, node: str, resource_id: str, found: list[dict[str, str]]) -> list[dict[str, str]]:
        """A recurring operation's failure and its success have one call id: the later last-rc-change tells which is
        newer. The node's clock may have been set back in between, so ours is made later than what it follows."""
        mine = self.copy.nodes[node].resources.get(resource_id)
        if mine is None:
            return found
        for entry in [entry for entry in found if entry["interval"] != "0"]:
            kin = [
                changed_s(other)
                for other in mine.operations.values()
                if other["id"] != entry["id"] and other.get("call-id") == entry["call-id"]
            ]
            if kin and changed_s(entry) <= max(kin):
                entry["last-rc-change"] = str(max(kin) + 1)
        return found

    def forgot_to_watch(self) -> bool:
        """Whether a change of role has ended a recurring operation of what runs on, and no transition has begun it
        anew. The policy engine does not when an instance is demoted and promoted again in one go (on-fail=demote)."""
        ended, self._ended = self._ended, set()
        for node, name, number in ended:
            mine = self.copy.find(node, name)
            if mine is not None and number not in mine.operations and leaves_active(mine.operations.values()):
                return True
        return False

    def _drop_recurring(self, node: str, resource_id: str, before: int = 0) -> bool:
        """A stop has ended them, also one that failed; or a change of role: those with a call id `before` its own."""
        mine = self.copy.nodes[node].resources.get(resource_id)
        if mine is None:
            return False
        ended = [
            number
            for number, entry in mine.operations.items()
            if entry.get("interval", "0") != "0"
            and not number.endswith(LAST_FAILURE)
            and (not before or call_id(entry) < before)
        ]
        if before:
            self._ended.update((node, resource_id, number) for number in ended)
        for number in ended:
            self.copy.drop_operation(node, resource_id, number)
        return bool(ended)

    def rebuild(
        self, node: str, results: Iterable[OperationResult], running: Iterable[RunOperation]
    ) -> list[OperationResult]:
        """Make a node's history what its LRM says. Returns the failures that the CIB did not know."""
        self.copy.node(node, self.node_id(node))
        wanted: dict[str, dict[str, dict[str, str]]] = {}
        resources = {}
        new_failures: list[OperationResult] = []
        for result in sorted(results, key=lambda r: r.call_id):
            found = entries(result, node)
            if found and is_failure(result) and not self._is_known(node, result, found[0]):
                if self._was_cleared(node, result):
                    continue
                new_failures.append(result)
            resources[result.resource.id] = result.resource
            wanted.setdefault(result.resource.id, {}).update({entry["id"]: entry for entry in found})
        last = max((int(e["call-id"]) for w in wanted.values() for e in w.values()), default=0)
        for order in running:
            if order.operation == "notify":
                continue
            last += 1
            if entry := self._under_way(node, order, wanted.get(order.resource.id, {}), last):
                resources[order.resource.id] = order.resource
                wanted.setdefault(order.resource.id, {})[entry["id"]] = entry
        known = self.copy.nodes[node].resources
        for name in [n for n in known if n not in wanted]:
            if not known[name].is_locked or leaves_active(known[name].operations.values()):
                self.forget_history(node, name)
        for name in sorted(wanted):
            mine = known[name].operations if name in known else {}
            for number in [n for n in mine if n not in wanted[name]]:
                self.copy.drop_operation(node, name, number)
            self.copy.put(node, resources[name], self._with_traits(mine, wanted[name]))
        return new_failures

    def _is_known(self, node: str, result: OperationResult, entry: dict[str, str]) -> bool:
        record = self.copy.nodes[node].resources.get(result.resource.id)
        old = record.operations.get(entry["id"]) if record is not None else None
        if old is None or any(old.get(name) != entry[name] for name in ("call-id", "transition-magic")):
            return False
        return changed_s(old) >= changed_s(entry)

    def _was_cleared(self, node: str, failure: OperationResult) -> bool:
        """The CIB has what was done after it, so it had the failure as well: that has expired, or an operator has
        forgiven it. The node's LRM has not heard of that."""
        record = self.copy.nodes[node].resources.get(failure.resource.id)
        return record is not None and any(
            call_id(entry) > failure.call_id
            and changed_s(entry) >= failure.last_rc_change_s
            and (entry.get("interval"), entry.get("op-status")) == ("0", "0")
            for entry in record.operations.values()
        )

    @staticmethod
    def _with_traits(known: dict[str, dict[str, str]], wanted: dict[str, dict[str, str]]) -> list[dict[str, str]]:
        """What the CIB has of an operation beyond the history (digests by meta-data) is kept.

        An earlier release may have spelled op-digest differently for the same result.
        """
        result = []
        for number, entry in wanted.items():
            old = known.get(number, {})
            same = all(old.get(name) == value for name, value in entry.items() if name != "op-digest")
            result.append({**old, **entry} if same else entry)
        return result

    # Writing ---------------------------------------------------------------------------------------------------------

    def flush(self, in_turn: bool = True) -> None:
        """Write what changed. While writes are on their way, results wait for their turn and go together with what else
        comes until then: a hundred in a row are a few writes. Who is in and who is not is written at once."""
        if not (self.crmd.election.is_dc and self.crmd.ground.loaded):
            return
        if in_turn and not self._nodes_changed and len(self.crmd.ground.writes) >= ON_THEIR_WAY:
            return
        durable = self._must_last or bool(self.crmd.transition.held)
        self._nodes_changed = self._must_last = False
        for write in self.copy.take_writes():
            self.crmd.pledges.may_be_behind = True
            if write.operation == "delete-all":
                self.crmd.ground.write("delete-all", xpath=write.xpath)
            else:
                self.crmd.ground.write("modify", scope="status", xml=write.xml, durable=durable)


def _answers(result: OperationResult, pending: Mapping[str, str]) -> bool:
    """Of those that stand beside the last result. Ordered again, an operation ends under the later order's key."""
    if is_ending(pending):
        return result.operation in ("stop", pending["operation"])
    return result.operation == pending.get("operation") == "promote" and result.status != "cancelled"
