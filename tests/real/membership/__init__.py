# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests of heartbeat, ccm and tie-breakers as real processes."""
