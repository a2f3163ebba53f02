# SPDX-License-Identifier: GPL-2.0-or-later
"""Problems of tickets that booth has neither renewed nor revoked."""

from __future__ import annotations

from collections.abc import Iterator
from shlex import quote

from ha.cib.language.dates import moment_text
from ha.client.problems import Problem, error
from ha.pe.model.cluster import Cluster

CHECK_BOOTHD = "check that boothd runs at this site: booth status"


def ticket_problems(cluster: Cluster) -> Iterator[Problem]:
    """Yield an error for each ticket that is still granted in the CIB after its expiry.

    An expiry that had passed before the grant belongs to a manual ticket. A later one fails to end the
    ticket only if release 0.5.0 has written it, or if it had passed when it was written.
    """
    for name, ticket in sorted(cluster.tickets.items()):
        if ticket.expires is None or ticket.expires > cluster.now:
            continue
        expired = f"ticket {name} expired at {moment_text(max(ticket.expires, 0))}"
        if ticket.has_lapsed:
            yield error("ticket-expired", [name], f"{expired}, so it counts as lost", CHECK_BOOTHD)
        elif ticket.expires > ticket.last_granted:
            text = f"{expired} but is still granted, so its resources may run at another site too"
            remedy = f"{CHECK_BOOTHD}; or run: crm_ticket --ticket {quote(name)} --revoke --force"
            yield error("ticket-not-revoked", [name], text, remedy)
