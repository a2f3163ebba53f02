# SPDX-License-Identifier: GPL-2.0-or-later
"""Makes the record of a move, and decides what the new manager gets from it.

A value that the new manager already has is newer than the record, and stays. So a ticket that booth has revoked
there is not granted again.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from lxml import etree
from lxml.etree import _Element as Element
from msgspec.structs import replace

from ha.admin.adoption import maintenance, readiness
from ha.admin.adoption.model import Carried, Epochs, Record
from ha.admin.kit.cib_text import absent_nodes
from ha.cib.language.node_names import node_key
from ha.cib.language.tickets import is_ticket, visible_state
from ha.cib.language.values import integer, is_true
from ha.cib.model.tickets import State, States, is_granted, states_in
from ha.cib.model.version import numbers_of
from ha.config.convert.node_attributes import agent_attributes
from ha.pe.model.cluster import Cluster


def epochs_of(cib: Element) -> Epochs:
    return numbers_of(cib)[:2]


def newest(records: Iterable[Record | None]) -> Record | None:
    """Return the record that counts among the nodes' copies."""
    return max(filter(None, records), key=lambda each: (each.serial, each.carried is not None), default=None)


def recorded(cib: Element, cluster: Cluster, earlier: Record | None, *, has_start_state: bool) -> Record:
    """Return the record of the cluster as it is now. The move's `earlier` one adds what is not restored yet."""
    attributes: dict[str, dict[str, str]] = {}
    for node, name, value in agent_attributes(cib):
        if (found := cluster.node(node)) is not None and found.is_remote_kind:
            attributes.setdefault(node, {})[name] = value
    before = earlier.carried if earlier and earlier.carried else Carried(at_s=cluster.now)
    carried = replace(
        with_tickets_of(cib, before, cluster.now),
        remote_attributes=before.remote_attributes | attributes,
        standby=_standby(cib) | before.standby if has_start_state else {},
    )
    record = Record(
        serial=1, nodes=readiness.cluster_nodes(cluster), was_in_maintenance=maintenance.is_on(cib, cluster.now),
        maintenance_text=maintenance.text_of(cib), epochs=epochs_of(cib), running=readiness.running_services(cluster),
        connections=readiness.connections(cluster), carried=carried,
    )  # fmt: skip
    if earlier is None:
        return record
    return replace(
        record, serial=earlier.serial + 1, was_in_maintenance=earlier.was_in_maintenance,
        maintenance_text=earlier.maintenance_text, running=earlier.running | record.running,
        connections=tuple(sorted({*earlier.connections, *record.connections})),
    )  # fmt: skip


def with_tickets_of(cib: Element, carried: Carried, now_s: int) -> Carried:
    """Return `carried` with the present state of the tickets that the CIB has."""
    return replace(carried, at_s=now_s, tickets=_tickets_at(carried, now_s) | _tickets(cib))


def missing_tickets(carried: Carried, cib: Element, now_s: int) -> Element | None:
    """Return the <status> with which `cibadmin --modify` restores the tickets, or None if nothing is missing."""
    present, status = _tickets(cib), etree.Element("status")
    section = etree.SubElement(status, "tickets")
    for name, state in _tickets_at(carried, now_s).items():
        if missing := {key: value for key, value in state.items() if key not in present.get(name, {})}:
            etree.SubElement(section, "ticket_state", {"id": name, **missing})
    return status if len(section) else None


def missing_attributes(record: Record, cib: Element, cluster: Cluster) -> Iterator[tuple[str, str, str]]:
    """Yield (node, name, value) for the transient attributes to restore on remote nodes.

    A node that runs other resources than before may have rebooted, and gets none: its promotion scores would be false.
    """
    present = {(node, name) for node, name, _ in agent_attributes(cib)}
    running = readiness.running_services(cluster)
    for node, values in record.carried.remote_attributes.items() if record.carried else ():
        is_unchanged = running.get(node_key(node)) == record.running.get(node_key(node))
        if is_unchanged and not absent_nodes(cluster, [node]):
            yield from ((node, name, value) for name, value in values.items() if (node, name) not in present)


def changed_standby(carried: Carried, cib: Element) -> dict[str, bool]:
    """Return the former standby of each node whose start state has changed it."""
    return {node: not now for node, now in _standby(cib).items() if carried.standby.get(node, now) != now}


def _tickets(cib: Element) -> States:
    return {name: visible_state(state) for name, state in states_in(cib).items() if is_ticket(name)}


def _tickets_at(carried: Carried, now_s: int) -> States:
    """Return the tickets, with those revoked that have expired since the record: another site may have them now.

    An earlier expiry does not count, because booth gives one to its manual tickets.
    """

    def has_expired(state: State) -> bool:
        return is_granted(state) and carried.at_s <= (integer(state.get("expires")) or 0) <= now_s

    return {name: each | {"granted": "false"} if has_expired(each) else each for name, each in carried.tickets.items()}


def _standby(cib: Element) -> dict[str, bool]:
    path = "instance_attributes/nvpair[@name='standby']"
    return {
        node.get("uname", ""): any(is_true(pair.get("value")) for pair in node.iterfind(path))
        for node in cib.iterfind("configuration/nodes/node")
    }
