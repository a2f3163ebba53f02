# SPDX-License-Identifier: GPL-2.0-or-later
"""A simulated corosync, which serves `ha.corosync.model.api` to the production cores of `ha.corosync`.

  daemon      one corosync process, and the connections of its clients
  groups      process groups: ordered delivery, and the callbacks for a new ring
  votequorum  the verdict on a ring, with `two_node` and a quorum device
  totem       which daemons form a ring, and when
  service     the operator's actions on corosync, and the fake of `ha.corosync.io`

It shows what corosync 3.1 was seen to do, however inconvenient. It reads reachability from the simulated network and
sends no packets, so loss and jitter only delay messages.

Not simulated: a reload of the configuration, an operator's `expected_votes`, and `last_man_standing`.
"""
