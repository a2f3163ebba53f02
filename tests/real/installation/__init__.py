# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests of the init script, reloads and upgrades."""
