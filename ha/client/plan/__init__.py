# SPDX-License-Identifier: GPL-2.0-or-later
"""Plans: a change of the configuration, and the actions that it causes. `ha.client.changes` is the entry point.

model           a plan and its file
current         the CIB from which it starts
edits           a change made on a copy of the CIB, by a command or an editor
isolation       runs that command away from the cluster, with `sandbox` and `pcs`
patches         the change as a patch
differences     the change in terms of resources, constraints and options
planning        puts the writes and their actions together
deletion        stops deleted resources before they are removed
handover        stops a service under its old definition before a new one is written
three_way       carries a later write over what others have written since the first
prediction      predicts the actions, in order, until the cluster is idle
due_work        marks the actions that the cluster would take without the change
outcome         progress and result, read from the status
deviations      how that result differs from the prediction
restart         requests a restart, which changes only the status, and reads its outcome
"""
