# SPDX-License-Identifier: GPL-2.0-or-later
"""The scheduler (policy engine, pengine): decides where resources run, and which actions lead there.

Call `ha.pe.core.engine.schedule` to turn a CIB into a transition graph.

  model/        the data: nodes, resources, actions and constraints
  core/         the decisions; `core.stages` lists the steps in order
  incremental/  reschedules only the part of the cluster that a CIB change affects
  simulate/     runs a transition graph against a copy of the CIB, for crm_simulate and plans
  explain/      explains placements and actions to the operator
  view.py       helpers for displaying the status
  degradations.py     the problems that the agents of running resources report
  possible_nodes.py   the nodes on which the configuration lets each resource run
  msg.py, io/, daemon.py   the pengine worker, which serves the crmd

Credit. This scheduler reproduces the decisions of Pacemaker's scheduler, and its design is Pacemaker's. It was
developed by studying that project's source code (lib/pengine and lib/pacemaker on the main branch, commit 0a519a6e) and
documentation, and against its regression cases. The stages, the ordering flags, the tie-breaking rules and much of the
division into functions follow that code closely, and the reasons that crm_simulate prints use its wording. Pacemaker is
the work of the Pacemaker project contributors (https://clusterlabs.org), under GPL-2.0-or-later and LGPL-2.1-or-later.
Behaviour that Pacemaker lacks is marked "extension"; see docs/internals/scheduler.md.
"""
