# SPDX-License-Identifier: GPL-2.0-or-later
"""Recovery without fencing, as functions of values. `dc.recovery` and `dc.commitments` apply their results.

Only fencing prevents split brain. Without it, the cluster gives a partitioned node time to stop its resources, which
is a best effort.

quorum_loss  what a partition without quorum must do
verdict      when the resources of an unreachable node may be recovered
commitments  what each node has committed to stop
"""
