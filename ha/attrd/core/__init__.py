# SPDX-License-Identifier: GPL-2.0-or-later
"""Keeps the transient attributes of all nodes, the same on every node, and brings them into the CIB's status.

    attrd       the Machine: requests, owners, gathering the table after a start
    table       the attributes; merging what others know
    cib_writer  one request at the cib at a time

Each node's attributes have one owner: the node's own attrd, or the oldest member's while the node is no member. Only
the owner changes them, so counting is not lost between two askers; it stamps each value, multicasts it to the members
and writes it into the CIB. So those who outlive it have the same table; who joins, or may have missed something,
compares tables, and the greater stamp wins. A caller is answered when the CIB has the value (at once for private and
dampened ones).

A node that starts a new life (boot, clean leave) has no attributes; the restart of its attrd alone loses none: the
others know them, and the CIB does. A node that left its resources running has kept what their agents had noted: they
note it in recurring monitors, and without promotion scores a database would be demoted before the first of them.
"""

from __future__ import annotations

from ha.attrd.core.attrd import Attrd
from ha.machine import Machine


def build(*, node: str, boot_id: str = "") -> Machine:
    """The attrd of `node`; `boot_id` is another after each boot."""
    return Attrd(node=node, boot_id=boot_id)


__all__ = ["build"]
