# SPDX-License-Identifier: GPL-2.0-or-later
"""Plans, changes, exports and rehearsals, each in a child process of mgmtd.

They need the scheduler and the YAML parser, which would make mgmtd large and slow to answer. A change that has begun
to write also outlives mgmtd: otherwise killing mgmtd during a deletion would leave the resource disabled.

model      the jobs, and the messages that a child sends
running    in mgmtd: starts a child and reads its messages
changing   in mgmtd: lets one change write at a time
work       in the child: does a job through `ha.client`
proposing  in the child: plans a change
reading    in the child: reads a resource's details and the history
drilling   in the child: tests the fence devices, and drills a resource
"""
