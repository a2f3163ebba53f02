# SPDX-License-Identifier: GPL-2.0-or-later
"""Rehearsal: what the cluster would do after the loss of nodes or the failure of a resource. Nothing is changed.

run           the entry point
model         the report's records
source        the CIB and the settings to rehearse, from the cluster or a file
pool          the worker processes
baseline      the idle cluster from which every case starts
cases         plays one case
losses        what happens between a loss and the scheduler's first run
quorum        asks the cluster layer's quorum rules
takeover      asks the controller's takeover verdict
pair          asks the controller what one of two nodes keeps; also for `ha fencing status`
excerpts      the part of a large CIB that one resource's failure concerns
base_clones   separates resources that only share a clone which runs everywhere
convergence   runs the scheduler until the cluster is idle
timed_player  plays one transition, and adds up its times
outcomes      compares the cluster before and after
expectations  judges the `expect` lines

The rules for fencing are stonithd's, which `ha.client.fence_state.prediction` asks.
"""
