# SPDX-License-Identifier: GPL-2.0-or-later
"""What rmd touches. Everything that overrides supervisor's inner methods is in options, process, loop and rpc.

options      where supervisor's configuration comes from
process      one worker or program: forked, reaped, restarted
child        what happens in the fork until the worker's main is called
spare        a fork that waits to become the next worker
loop         the supervisor itself: waits, reaps, restarts, stops in good order
guard        dealings with apphbd, and what becomes of the hung
requests     rmd.sock: what the crmd and programs ask
rpc          what supervisorctl calls
pair         rmd's end of the channel to apphbd
evidence     what is known of a worker before it is killed
reset        resets the machine
pidfile      one rmd per root
directories  the node's directories with their owners
mode         with a CRM or without
configuration  rmd.cf and recoverymgrd.conf
respawn      ha.cf's programs of a node without a CRM
mgmtd        the stanza of mgmtd, where it is enabled
programs     adds and removes a program from another process
announcement announces a reset by the watchdog after rmd exits
stopping     `rmd --stop`, also across a takeover
systemd      readiness and watchdog notifications
"""
