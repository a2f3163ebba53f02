# SPDX-License-Identifier: GPL-2.0-or-later
"""apphbd's I/O adapters. rmd also uses those marked with *.

loop            waits for input, runs the core and carries out its effects
beats           heartbeat datagrams of workers
pulse           later heartbeats of workers, in shared memory *
pair_page       the heartbeats of rmd and apphbd, in shared memory *
progress        the current step of a worker's loop, in the same page *
notices         sd_notify datagrams of external programs
applications    the classic apphb socket
links           a listening socket for workers and tools *
rmd             the channel to rmd, and the first half of a takeover
watchdog        the kernel's watchdog device
watchdog_check  checks that device without opening it *
settings        reads apphbd.cf, also for commands *
sysfs           properties of a watchdog that is not open
ancestry, process_groups, usage, realtime, stderr
                helpers for processes *
failure_file, in_force, lease_file, registrations, stop_notice
                state in the run directory that survives a restart of apphbd
"""
