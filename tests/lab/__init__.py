# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs whole clusters on one Linux machine, with each host in its own namespaces.

The lab needs root, iproute2, nftables, util-linux and overlayfs. Its hosts exit with the process that created them.

hosts         hosts, power, network faults, processes, memory and traffic
disks         a file system for a host that can turn read-only under open files
machines      hosts that boot systemd from a minimal Debian, and get the product as a package
stacks        Pacemaker, Heartbeat 3, keepalived and serf behind one interface (tests.bench.lab_stack adds ours)
packages      the files of Debian packages that are not installed
remoted       Debian's pacemaker-remoted on the lab's remote hosts
writing_client  a client that keeps writing, with its gaps and lost writes; client_protocols has its services
measure       one experiment per call, one JSON line per sample
shell         an interactive lab
cibbench      CIB reads and writes per second, run on a host of a Pacemaker cluster
agents/probe  a resource that records the time of each start and stop
agents/replica  the same for a promotable resource
"""
