# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha timeline`: one account of each incident, from the logs of all nodes. The entry point is `reading.read_timeline`.

`events` picks the logged events that matter (`release_0_1` supplies them for logs of that release),
`causality` orders the events of several nodes, `incidents` groups them, `outcome` judges each incident,
`outage` measures it, and `titles` names its cause. `restarts` has the rules for a cluster that went down as a whole.
"""
