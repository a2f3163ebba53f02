# SPDX-License-Identifier: GPL-2.0-or-later
"""Rehearsal: what the cluster would do after the loss of nodes or the failure of a resource. Nothing is changed.

run    the entry point
model  the report's records
"""
