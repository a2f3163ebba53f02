# SPDX-License-Identifier: GPL-2.0-or-later
"""The status of a cluster: what runs where, what is wrong, and the remedy for each problem.

    from ha.client.status.reading import read_status
    status = read_status(Root.choose())

model        the records
reading      asks the workers, and returns the status
observations their answers, as values
verdict      the status and its verdict, as a pure function of the CIB and the observations
startup      a node that has just started, while its CIB has the state from before
known_state  the same rule for the commands that show where resources run
scheduling   what the scheduler has left to do, and what it cannot do
fenceability whether every node can be fenced
monitors     whether the monitors really run
members      whether the workers of every member are up
readiness    whether the next failover would work
live_readiness  its part that the members report: `links`, `votes`, `newcomers` and failing checks
carriers     the links that resources require
accepted     the warnings that the operator has accepted
node_checks  what each node's configuration check has found
drills       what the resource drill has found
failing_starts  the starts that would fail, for every prediction
losses       what the loss of each node would do, from the forecast
disks        disks that cannot be written, and what that costs the cluster
actions      the actions that take long
from_cib     the part that follows from the CIB alone, made of `cluster`, `nodes` and `resources`
hidden       what ACLs hide from the user
instances    how many instances of a clone should run
absent_peer  one of two nodes that waits for the other, and a newer configuration that was discarded
survivor     one of two nodes whose lost peer is not fenced yet
shutdowns    what keeps a node from finishing its shutdown
own_standby  the remedy for a standby that a command has set
local        problems that the CIB does not show: workers, long silences, restart loops
haresources  the status of two nodes without a CRM
"""
