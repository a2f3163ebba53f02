# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha cluster init --all`, `add-node`, `replace-node` and `remove-node`. Functions raise ClientError.

Each command first looks at the cluster and the machines, and derives the remaining steps from what it finds. So the
same command finishes an interrupted one. The command's node coordinates:

    creating, adding, replacing, removing   the checks and the order of the steps of each command
    admission                               installs and starts a new machine, and tests it in standby
    lockout                                 changes the keys, so that a former machine cannot join
    spreading                               changes the nodes and addresses in the other nodes' settings
    port_test, port_findings                tests the cluster's port between the nodes, and words the result
    situation                               what a command has found; its refusals and warnings are pure functions
    cluster                                 reads and changes the running cluster
    facts                                   the state of the cluster, as `cluster` reads it
    unfinished                              the commands that have begun on this node, and have not finished
    requests                                what the coordinator sends to a machine, and the answers

On each machine:

    node                    serves the requests
    reading                 reads the node's settings
    probes                  sends and receives the packets of the port's test
    firewalls               finds the firewalls in effect, and their commands
    ha_cf, corosync_conf    edit the text of these files
"""
