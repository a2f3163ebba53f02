# SPDX-License-Identifier: GPL-2.0-or-later
"""The scheduler's decisions. `reading` parses a CIB, `engine` schedules it, and `worker` is the pengine's core.

Start with `stages`, which lists the steps of a scheduler run in order.

  configuration/  reads options, nodes, resources and operations, and detects changed definitions
  status/         reads node states and the operation history
  kinds/          the behaviour of primitives, groups, clones and bundles
  instances/      placement, promotion and notification of the instances of clones and bundles
  constraints/    reads location, colocation, order and ticket constraints
  placement/      computes node scores and assigns resources to nodes
  check_retries   lifts the bans that a resource's check has caused, once it has no node left
  link_failures   deletes the failures that have ended with the return of a link
  actions/        creates actions and orders them
  graph/          writes the transition graph
"""
