# SPDX-License-Identifier: GPL-2.0-or-later
"""A playground: a whole cluster on this machine, without privileges, for experiments, the demo and tests.

Its modules:

    layout      the nodes, their directories and ports; writes ha.cf, authkeys and nodeinfo
    switch      the network between the nodes: forwards or drops their packets
    power       powers nodes on and off (SIGKILL to every process), freezes and thaws them
    hub         the process that owns the switch and the power supply, and accepts commands on a socket
    control     starts the hub and sends it commands
    cluster     starts the cluster, loads configurations and queries its state
    faults      reports which nodes are off, frozen or partitioned
    web_server  runs the mgmtd that serves the playground's console
    web         makes the link that logs in to the console
    node        the init process of a node
"""
