# SPDX-License-Identifier: GPL-2.0-or-later
"""The tickets with which a new CIB primary begins: those of the adopted CIB, corrected by what the members hold.

Problem. A ticket is a lease that another site takes over when this one fails, but the status is stored like the
configuration. And the adopted CIB lacks what another partition has withdrawn without quorum.

Rules.

1. A member's revocation or standby replaces the adopted value if its stamp is later. Grants are never merged.
2. A grant stays only if a member has *held* it, that is, has had it in effect since its own boot. A node that boots
   into a running site holds the site's tickets from then on, so a rolling reboot keeps them.
3. Otherwise the whole state goes, as in Pacemaker, which stores none. booth would take `owner` for a grant.
4. Without quorum that state is only set aside, because a node that holds it may still join.

A member of release 0.2.0 or older reports nothing, and counts as holding every ticket, so that an upgrade keeps them.
"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct

from ha.cib.language.tickets import SET_ASIDE_PREFIX, STAMPS, is_ticket
from ha.cib.model.tickets import State, States, is_granted, is_withdrawn, stamp_of


class MemberTickets(Struct, frozen=True):
    """The states in one member's CIB."""

    states: States
    are_held: bool
    """The member has joined a CIB primary since its boot, so the states in effect are not just those of its disk."""


class Merged(Struct, frozen=True):
    states: States
    notes: tuple[str, ...]
    """What has changed for the tickets' resources, for the log."""


def merge_tickets(adopted: States, members: Sequence[MemberTickets | None], *, has_quorum: bool) -> Merged:
    """Return the states for the opening entry of a ballot. None stands for a member that reports nothing."""
    reports = [member for member in members if member is not None]
    tickets, notes = _with_set_aside(adopted), []
    for report in reports:
        for name, state in _with_set_aside(report.states).items():
            notes += _take_withdrawals(tickets, name, state)
    states: States = {}
    for name, state in tickets.items():
        held = [report.states[name] for report in reports if report.are_held and name in report.states]
        if len(reports) < len(members) or any(is_granted(each) or not is_granted(state) for each in held):
            states[name] = state
            if is_granted(state) and not is_granted(adopted.get(name, {})):
                notes.append(f"ticket {name} is granted after all: a member has had it without booting since")
            continue
        if held:
            states[name] = held[0]
        if not has_quorum:
            states[SET_ASIDE_PREFIX + name] = state
        if is_granted(adopted.get(name, {})) and is_granted(state):
            notes.append(f"ticket {name} is no longer granted: every member that had it has booted since")
    known = _with_set_aside(adopted)
    assert all(is_granted(known[name]) for name in filter(is_ticket, states) if is_granted(states[name])), "a new grant"
    return Merged(states, tuple(notes))


def _with_set_aside(states: States) -> States:
    """Return each ticket's state, on top of the one set aside unless it has been granted or revoked since."""
    tickets = {name: state for name, state in states.items() if is_ticket(name)}
    for stored_id, stored in states.items():
        name = stored_id.removeprefix(SET_ASIDE_PREFIX)
        if name != stored_id and is_ticket(name) and "granted" not in tickets.get(name, {}):
            tickets[name] = stored | tickets.get(name, {})
    return tickets


def _take_withdrawals(tickets: States, name: str, reported: State) -> list[str]:
    """Apply a member's later revocation or standby to `tickets`. Return a note for each one that has an effect."""
    notes = []
    for switch, what in (("granted", "revoked"), ("standby", "in standby")):
        state = tickets.get(name, {})
        if not is_withdrawn(reported, switch) or stamp_of(reported, switch) <= stamp_of(state, switch):
            continue
        standby = {key: reported[key] for key in ("standby", STAMPS["standby"]) if key in reported}
        if switch == "standby":
            tickets[name] = state | standby
        else:  # booth's owner, expires and term belong to the revocation
            tickets[name] = state | {"granted": "false"} | {k: v for k, v in reported.items() if k not in standby}
        if not is_withdrawn(state, switch):
            notes.append(f"ticket {name} is {what}, as it was in another partition")
    return notes
