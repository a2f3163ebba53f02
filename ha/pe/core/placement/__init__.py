# SPDX-License-Identifier: GPL-2.0-or-later
"""Computes each resource's node scores, and assigns the resource to the best node."""
