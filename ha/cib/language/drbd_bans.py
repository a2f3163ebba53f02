# SPDX-License-Identifier: GPL-2.0-or-later
"""The location constraints with which DRBD's fence-peer handler keeps a node with outdated data from being promoted.

They record a fault, although they are part of the configuration. DRBD removes them when the disks are in sync again.
"""

from __future__ import annotations

from lxml.etree import _Element as Element

DRBD_BAN_PREFIX = "drbd-fence-by-"


def drbd_bans_in(cib: Element) -> list[Element]:
    locations = cib.iterfind("configuration/constraints/rsc_location")
    return [each for each in locations if each.get("id", "").startswith(DRBD_BAN_PREFIX)]


def holders_of_current_data(ban: Element) -> list[str]:
    """Return the nodes that a ban leaves out, or the values of the node attribute by which it names them."""
    return [each.get("value", "") for each in ban.iter("expression")]
