# SPDX-License-Identifier: GPL-2.0-or-later
"""Where the hashes of the HTTP API's tokens are stored: one `ticket_state` each, in the status.

The status is replicated and stored like the configuration, but no export, plan, history or restore contains it.
`ticket_state` is its only element that may have any attribute under Pacemaker's schema and under ours since release
0.1.0. A program that does not know the prefix sees a ticket that is not granted and on which nothing depends.
"""

from __future__ import annotations

from lxml.etree import _Element as Element

ID_PREFIX = "ha-web-token."
XPATH = "/cib/status/tickets"
"""Only a write whose XPath begins so changes tokens."""


def is_token(ticket_id: str | None) -> bool:
    """Return True for the id of a `ticket_state` that holds a token and not a ticket."""
    return ticket_id is not None and ticket_id.startswith(ID_PREFIX)


def token_entries(cib: Element) -> list[Element]:
    """Return the elements of a CIB that hold tokens."""
    return [each for each in cib.iterfind("status/tickets/ticket_state") if is_token(each.get("id"))]
