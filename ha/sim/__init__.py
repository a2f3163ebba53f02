# SPDX-License-Identifier: GPL-2.0-or-later
"""The simulator: a whole cluster in one process, under virtual time, with the production cores.

The simulated world, from the bottom up:

  agenda, environment    virtual time, random numbers, the trace
  clock, disk, agents    the parts of one machine, which `host` puts together
  process, links, programs, process_table    workers and clients; `process` replaces `ha.shell`
  computer, workers, supervision, watchdog, node    a machine's power, a node's software and its supervisors
  network, power, register                   media, fence devices, the tie-breaker
  world                  all of these, and the hooks for checkers

What runs in it:

  stack, adapters        the production cores, and fakes of their I/O adapters
  rings                  a simulated corosync, below the production cores of `ha.corosync`
  remote                 remote hosts and guests with a simulated pacemaker-remoted, and their swarm runs
  guarantees             checkers of the guarantees; `corosync_guarantees` and `fencing_guarantees` add more
  constraints            checkers of ordering and colocation constraints
  observing, truth, verdicts    what `ha status` would learn, what is really wrong, and the checker that compares them
  survival, forking      the checker of readiness, which lets a copy of the cluster lose a node

What drives it:

  cluster                an operator's actions: power off, partition, configure, wait until idle
  scenario               scripted tests with recorded traces; `configuration` reads their crm shell syntax
  swarm, plan            random clusters under random faults, by seed; `seed_ranges` has the kinds of run
  faults, administrators, closed_ports, corosync_faults, disaster, targeted_faults    the swarm's fault injectors
  disk_faults, fencing_faults, path_faults, worker_faults    those for parts that fail only halfway
  partial_failures       the runs with these, which `disk_checks` and `progress` judge
  pairs                  the runs with two nodes, and the checkers of the node that has lost its peer
  planned_stops          the runs that stop nodes in maintenance, or after a failure was cleared
  planned_actions        the runs in which stops, reloads, standby and node changes must fence and reset nobody
  failing_stops          the runs in which a stop fails again after every boot, and must cause no loop of fencings
  search                 one more fault after every step of a failover
  replay                 replays recordings of real workers

Rules:

* Nothing here makes decisions for the cluster, except `rings` and `remote`, for corosync and pacemaker-remoted.
* There are no real clocks, threads or sockets, and all random numbers come from `Environment.chance`.
* Each fake states which real component it replaces, and what it omits.
"""
