# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests of the cluster on Debian's corosync, on lab hosts."""
