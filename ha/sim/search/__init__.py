# SPDX-License-Identifier: GPL-2.0-or-later
"""The search: one more fault after every step of a failover.

A failover has a few hundred steps, most of them within some milliseconds. The swarm's random faults rarely fall between
two given ones. The search therefore tries them all.

  steps       records the steps of a failover, and chooses the extra faults for each
  failover    the cases, and one run: a node is lost, one more fault follows, and the cluster must converge
  forks       runs a case once, and forks it for each extra fault
"""
