# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs one core as a process, and provides its clock, sockets, timers, durable data and log.

worker     `run_worker` and the main loop: takes events, steps the core, sends heartbeats to apphbd
effects    carries out the core's effects, in order
loop       the event loop that adapters use: descriptors, calls, threads, log
timers     named timers and delayed calls
adapters   the interface of an I/O adapter
links      Unix-socket connections to other workers and to clients
saving     when Persist and Keep are written, also on a failing disk
durable    their files
disk_check an adapter that reads the faults of this node's disks
pair_file  a file format with two slots, for fast durable writes
threads    a pool for blocking calls
beats      heartbeats to apphbd
long_work  heartbeats during long steps
recorder   records all steps when HA_RECORD is set
"""
