# SPDX-License-Identifier: GPL-2.0-or-later
"""Builds the transition graph: selects its actions and inputs, removes deadlocks, and writes the XML."""
