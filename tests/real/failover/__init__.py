# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests of whole clusters: failover, network partitions and restarts."""
