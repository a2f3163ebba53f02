# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests of stonithd with real fence agents, and of watchdog self-fencing."""
