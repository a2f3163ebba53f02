# SPDX-License-Identifier: GPL-2.0-or-later
"""What a program's write does to the tickets: its stamps, and whether a partition without quorum may accept it.

Problem. booth revokes a ticket once, and ignores the result. A site that has lost its network has no quorum at that
moment, and with no-quorum-policy=freeze nothing else stops the service before the other site starts it.

Rule. A write that only *withdraws* tickets, by revoking them or putting them in standby, needs no quorum. So that a
merge can order it against the other partitions' writes, every write of `granted` or `standby` gets a stamp: the Unix
time in milliseconds, but more than the stamp that it replaces. Clocks therefore matter only between two writes of which
neither has seen the other.

Source: a last-writer-wins register with a hybrid logical clock (Kulkarni et al. 2014, "Logical physical clocks").
"""

from __future__ import annotations

from lxml import etree
from msgspec.structs import replace

from ha.cib.language.parse import parse
from ha.cib.language.tickets import EXPIRY_STAMP, STAMPS, binding_expiry, is_ticket, visible_state
from ha.cib.language.values import integer
from ha.cib.model.edit import Transaction
from ha.cib.model.operations import set_version
from ha.cib.model.tickets import State, States, is_withdrawn, stamp_of, states_in, store_states
from ha.cib.model.version import COUNTERS
from ha.cib.model.web_tokens import entries_of
from ha.cib.msg import Write


def may_concern_tickets(write: Write) -> bool:
    """Return True if the text of a write mentions the state of a ticket. Only applying it shows what it does."""
    return "ticket_state" in write.xml


class TicketWrite:
    """Follows one write, and is created before that is applied. `is_read_only`: the partition may only withdraw."""

    def __init__(self, cib: etree._Element, write: Write, unix_ms: int, *, is_read_only: bool) -> None:
        self._write, self._unix_ms, self._is_read_only = write, unix_ms, is_read_only
        self._before, self._tokens = states_in(cib), entries_of(cib)
        self._written: dict[str, set[str]] = {}
        """The switches that the write has set, by ticket."""

    @property
    def sets_a_switch(self) -> bool:
        return any(self._written.values())

    def add_stamps(self, transaction: Transaction) -> None:
        """Stamp the switches and the expiry that the write has set. Other stamps stay, whatever it did to them."""
        states, named = states_in(transaction.document.root), self._named()
        for name in filter(is_ticket, states):
            self._written[name] = self._switches_set(name, states[name], named.get(name, {}))
            states[name] = self._stamped(name, states[name])
        store_states(transaction, states)
        before = transaction.before
        if not transaction.is_empty and transaction.document.version == before:
            set_version(transaction, replace(before, num_updates=before.num_updates + 1))

    def _named(self) -> States:
        """Return the attributes that a `modify` sets. A `replace` also repeats those that its author only keeps."""
        if self._write.operation != "modify" or not may_concern_tickets(self._write):
            return {}
        holder = etree.Element("holder")
        holder.append(parse(self._write.xml))
        return states_in(holder, ".//ticket_state")

    def _switches_set(self, name: str, state: State, named: State) -> set[str]:
        """Return the switches that the write has changed or named.

        Granting a granted ticket counts, because another partition may have revoked it meanwhile. So does creating a
        ticket with quorum, because an absent node may still have an earlier one of that name.
        """
        before = self._before.get(name, {})
        changed = {switch for switch in STAMPS if is_withdrawn(state, switch) != is_withdrawn(before, switch)}
        if self._is_read_only:
            return changed | {switch for switch in STAMPS if switch in named and is_withdrawn(state, switch)}
        return changed | (STAMPS.keys() & named.keys()) if name in self._before else set(STAMPS)

    def _stamped(self, name: str, state: State) -> State:
        before, stamped = self._before.get(name, {}), visible_state(state)
        for switch, attribute in STAMPS.items():
            if switch in self._written[name]:
                stamped[attribute] = str(max(self._unix_ms, stamp_of(before, switch) + 1))
            elif attribute in before:
                stamped[attribute] = before[attribute]
        return stamped | self._expiry_stamp(before, state)

    def _expiry_stamp(self, before: State, state: State) -> State:
        """Return the stamp for the `expires` of a state, if it has one.

        A renewal keeps the stamp. If it arrives after its own expiry, it must not make the ticket last for ever.
        """
        expires_s, earlier_s = integer(state.get("expires")), binding_expiry(before)
        if expires_s is None:
            return {}
        is_renewal = earlier_s is not None and expires_s > earlier_s
        if is_renewal or state["expires"] == before.get("expires"):
            return {EXPIRY_STAMP: before[EXPIRY_STAMP]} if EXPIRY_STAMP in before else {}
        return {EXPIRY_STAMP: str(self._unix_ms)}

    def concerned(self, transaction: Transaction) -> set[str]:
        """Return the tickets that the applied write has named or changed."""
        after = states_in(transaction.document.root)
        changed = {name for name in after.keys() | self._before.keys() if after.get(name) != self._before.get(name)}
        return changed | self._named().keys()

    def only_withdraws(self, transaction: Transaction) -> bool:
        """Return True if the write has withdrawn a ticket, and done nothing else."""
        root = transaction.document.root
        after = states_in(root)
        changed = [name for name, state in after.items() if state != self._before.get(name)]
        return (
            bool(changed)
            and all(self._is_withdrawal(name, after[name]) for name in changed)
            and self._before.keys() <= after.keys()
            and entries_of(root) == self._tokens
            and all(part.tag == "tickets" for part in transaction.parts())
            and set(transaction.root_changes()) <= set(COUNTERS)
        )

    def _is_withdrawal(self, name: str, state: State) -> bool:
        """A revocation may change other attributes too, as booth's does. A standby may not, for the grant lasts."""
        switches = self._written.get(name)
        if not switches or not all(is_withdrawn(state, switch) for switch in switches):
            return False
        before = self._before.get(name, {})
        return "granted" in switches or visible_state(state) == visible_state(before) | {"standby": state["standby"]}
