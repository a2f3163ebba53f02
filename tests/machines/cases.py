# SPDX-License-Identifier: GPL-2.0-or-later
"""The parameters of tests that repeat for each cluster layer."""

LAYERS = ("heartbeat", "corosync")
