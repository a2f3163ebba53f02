# SPDX-License-Identifier: GPL-2.0-or-later
"""Rehearsal: what the cluster would do after the loss of nodes or the failure of a resource. Nothing is changed.

run           the entry point
background    keeps the stored forecast current, on the DC
model         the report's records
source        the CIB and the settings to rehearse, from the cluster or a file
worker        a process that plays cases
pool          starts the workers, and distributes the cases
cases         plays one case
pair          asks the controller what one of two nodes keeps; also for `ha fencing status`
excerpts      the part of a large CIB that one resource's failure concerns
base_clones   separates resources that only share a clone which runs everywhere
absence       plays a node's standby and shutdown, for a roll
stop_resets   the nodes that a planned stop would get reset by sbd
expectations  judges the `expect` lines

The engine, which plays the loss of nodes, is in `ha.client.forecast`.
"""
