# SPDX-License-Identifier: GPL-2.0-or-later
"""Each member's report of its tickets to a new CIB primary, which merges them (`ha.cib.model.ticket_merge`)."""

from __future__ import annotations

from collections.abc import Mapping

from lxml import etree

from ha.cib.core.context import Context
from ha.cib.language.parse import parse
from ha.cib.language.refusal import Refusal
from ha.cib.model.replica import Replica
from ha.cib.model.ticket_merge import MemberTickets, merge_tickets
from ha.cib.model.tickets import States, states_in
from ha.cib.msg import TicketReport


def report_of(replica: Replica) -> TicketReport:
    """Return the report on the tickets in this node's newest CIB."""
    tickets = etree.Element("tickets")
    for name, state in states_in(replica.document.root).items():
        etree.SubElement(tickets, "ticket_state", {"id": name, **state})
    return TicketReport(etree.tostring(tickets, encoding="unicode"), are_held=replica.has_joined_since_boot)


def opening_tickets(
    context: Context, adopted: States, reports: Mapping[str, TicketReport | None], *, has_quorum: bool
) -> States:
    """Return the states for a ballot's opening entry from the report of each member, and log the changes."""
    members = [None if report is None else _read(context, node, report) for node, report in sorted(reports.items())]
    merged = merge_tickets(adopted, members, has_quorum=has_quorum)
    for note in merged.notes:
        context.log("warning", note)
    return merged.states


def _read(context: Context, node: str, report: TicketReport) -> MemberTickets:
    try:
        return MemberTickets(states_in(parse(report.xml), "ticket_state"), report.are_held)
    except Refusal as refusal:
        context.log("error", f"ignoring the invalid report of {node} on its tickets: {refusal}")
        return MemberTickets({}, are_held=False)
