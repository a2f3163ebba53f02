# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests of lrmd with real resource agents, alert agents and systemd units."""
