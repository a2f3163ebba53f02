# SPDX-License-Identifier: GPL-2.0-or-later
"""rmd's I/O adapters. Only options, process, loop and rpc override methods of supervisor.

The running node:

  loop            the main loop, which creates the parts below
  lifecycle       carries out the core's decisions on stop, reload and escalation
  readiness       reports the outcome of the start
  workers         the table of all processes
  process         one worker or program: start, exit and restart
  worker_events   routes a process's events to the other parts
  launcher, child, first_forks, monitoring, notify, head_start, on_demand
                  the start of a process
  guard, pair, lease, evidence
                  the link to apphbd, and hung processes
  disk_probe      ends a node whose disk no longer responds
  requests, rmd_socket, rpc
                  requests on rmd.sock and from supervisorctl
  recoveries      recovery scripts of applications
  poller, log, log_files, clock, systemd, watchdog_pings, reset, announcement

Replacing rmd:

  takeover        apphbd becomes the new rmd
  handover        rmd re-executes itself for a reload
  config_check    the check before a reload or a start

Configuration and startup:

  options, respawn, mgmtd
                  supervisor's configuration and the stanzas
  configuration, accounts, mode
                  rmd.cf, recoverymgrd.conf, and whether the node has a CRM
  corosync_unit   makes systemd stop the node before corosync
  directories, leftovers, pidfile, pacemaker, image, loading

For other processes:

  stopping        `rmd --stop`, also across a takeover
  reloading       `rmd --reload`, until the node is back in the cluster
  programs        adds and removes an external program
"""
