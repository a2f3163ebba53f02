# SPDX-License-Identifier: GPL-2.0-or-later
"""The job that examines one node for a resource drill. It collects facts, and `ha.client.drill` judges them.

lrmd runs `python -m ha.drill` as root under a runner, and kills it when a resource starts or stops on the node. It is a
process of its own because it reads files that may be on a dead mount, and must be killable at any moment.

    model         the plan that it reads, and the report that it writes
    job           the order of its work, and its budget
    units         what systemd knows of the resources' units
    places        the files, devices and programs that parameters name
    starts        whether a file is the work of a resource's start
    uses          what a running service uses
    processes     the processes of each service
    settings      the service's configuration files, and what counts in them
    ports         listening sockets, and the test for a firewall
    packages      what dpkg or rpm knows
    holdings      what this node has of the things that a service uses
    databases     the software that PostgreSQL needs, and whom it admits
    node          the clock, memory, interfaces, fstab and the cluster's own files
    keys          the key of all digests
    trees         the digests of the files that must be equal on all nodes
    file_systems  a timeout for reading a file system
    programs      calls validate-all and the preflight command
    sandbox       the namespaces in which those run
    leftovers     kills the processes that those leave behind
"""
