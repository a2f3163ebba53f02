# SPDX-License-Identifier: GPL-2.0-or-later
"""heartbeat's I/O: configuration files, network media, the register socket and real-time scheduling."""

from ha.heartbeat.io.config import load, load_as_member, load_authkeys

__all__ = ["load", "load_as_member", "load_authkeys"]
