# SPDX-License-Identifier: GPL-2.0-or-later
"""A non-blocking D-Bus client for systemd. `bus` has the connection, and `ha.lrm.core.units` the calls.

It is imported only for the first resource of the class systemd or service, so other nodes never load jeepney.
Between an upgrade and its reload, the lrmd of the earlier release may do that import, so the names below must stay.
"""

from __future__ import annotations

from ha.lrm.io.system_bus_address import bus_address
from ha.lrm.io.systemd.bus import Answer, SystemBus

__all__ = ["Answer", "SystemBus", "bus_address"]
