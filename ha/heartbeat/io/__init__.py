# SPDX-License-Identifier: GPL-2.0-or-later
"""heartbeat's I/O: configuration files, network media, the register socket and real-time scheduling."""
