# SPDX-License-Identifier: GPL-2.0-or-later
"""apphbd's decisions: which clients are late or hung, when rmd is replaced, and whether the watchdog is fed.

machine       the Machine: dispatches events
deadlines     the heartbeats and deadlines of all clients
applications  clients that register themselves
programs      external programs that use the sd_notify protocol
reporter      events for rmd and subscribers
rmd_monitor   the replacement of a dead or frozen rmd
feeder        the watchdog device
lease         the lease of watchdog self-fencing
"""
