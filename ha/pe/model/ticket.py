# SPDX-License-Identifier: GPL-2.0-or-later
"""Tickets of a multi-site cluster."""

from __future__ import annotations


class Ticket:
    """A ticket, which entitles one site of a multi-site cluster to run certain resources."""

    __slots__ = ("expires", "granted", "id", "last_granted", "standby", "state")

    def __init__(self, id: str) -> None:
        self.id = id
        self.granted = self.standby = False
        self.expires: int | None = None
        """The Unix time until which booth has granted the ticket, if it is granted in the CIB."""
        self.last_granted = -1
        """The Unix time at which the ticket was last granted, or -1 if it never was."""
        self.state: dict[str, str] = {}
        """All attributes of the ticket's ticket_state element."""

    @property
    def has_lapsed(self) -> bool:
        """True if the CIB has the ticket as granted, but it has ended at its expiry."""
        return self.expires is not None and not self.granted
