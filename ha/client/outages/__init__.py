# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds out whether a change would cause an outage that nobody asked for. `changes.write` refuses such a change.

assessing       the one function that decides; it gathers the facts, and plays only a change that `screening` suspects
screening       tells from the plan alone that a change is harmless, which most are
playing         plays a change on a copy of the running cluster, and tests the drill's findings again
services        the services that would stay down or lose quorum, and the healthy nodes that would be fenced
blocked         the stops of nodes and the restarts that a blocked resource would keep from ending
fenceability    the nodes that could no longer be fenced
changed_devices tests the fence devices that a change adds or alters
new_resources   has the agents validate what a change adds
model           the result, and the error
"""
