# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads the CIB's status section: the state of each node, and each resource's state from its operation history."""
