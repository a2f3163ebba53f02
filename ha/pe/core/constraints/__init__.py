# SPDX-License-Identifier: GPL-2.0-or-later
"""Constraints, unpacked: who they are about, and what they ask."""
