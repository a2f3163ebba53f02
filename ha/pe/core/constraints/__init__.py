# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads location, colocation, order and ticket constraints, including their resource sets and tags."""
