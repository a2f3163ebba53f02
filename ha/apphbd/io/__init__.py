# SPDX-License-Identifier: GPL-2.0-or-later
"""What apphbd touches.

loop      waits, steps the core, carries out its effects
beats     datagrams of beats, with the kernel's word on who sent them
pulse     the later beats of workers, in shared memory
progress  how far a worker's loop has come, in the same page
notices   datagrams of programs that speak the notify protocol
ancestry  which process descends from which
process_groups  what programs of stanzas have started (rmd uses it too)
usage     what a process has had of the processors (rmd uses it too)
applications  the classic apphb socket
failure_file  the failure for which the node is to be reset, for a successor
links     a listening stream socket for workers and programs (rmd uses it too)
stderr    standard error, without ever waiting for it (rmd uses it too)
rmd       the other half of the root pair: its channel, its life, its replacement
watchdog  the kernel's watchdog device
sysfs     facts about a watchdog that need no open device
stop_notice  the announcement of a reset after apphbd's exit (rmd reads it)
realtime  scheduling and locked memory
"""
