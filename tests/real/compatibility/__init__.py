# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests with crmsh and pcs, and comparisons with Pacemaker's own tools."""
