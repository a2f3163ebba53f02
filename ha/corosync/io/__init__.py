# SPDX-License-Identifier: GPL-2.0-or-later
"""Access to corosync: its libraries through ctypes, and its configuration file."""
