# SPDX-License-Identifier: GPL-2.0-or-later
"""The status of a cluster: what runs where, what is wrong, and the remedy for each problem.

    from ha.client.status.reading import read_status
    status = read_status(Root.choose())

model        the records
reading      collects the status on this node
from_cib     the part that follows from the CIB alone, made of `cluster`, `nodes` and `resources`
instances    how many instances of a clone should run
absent_peer  one of two nodes that waits for the other, and a newer configuration that was discarded
shutdowns    what keeps a node from finishing its shutdown
local        problems that the CIB does not show: workers, long silences, restart loops
haresources  the status of two nodes without a CRM
"""
