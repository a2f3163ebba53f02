# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the mistakes in a configuration that the CIB's schema allows: unknown names, missing parameters, bad values.

It is a function of the configuration and the agent catalog, and does no I/O itself.

    validator         the entry points, which apply all rules
    finding           the record of one mistake
    tree              the configuration with its references and templates resolved

Each other module has the rules for one subject:

    attributes, node_attributes              the names and values that the cluster itself reads
    parameters, parameter_values, abilities  what an agent accepts and can do
    checks, preflight, required_links        the meta attributes of those features
    operations, constraints, alerts, remote_nodes
                                             the elements of those kinds
    names                                    references to unknown nodes and resources
    durations, characters                    values that are valid, but probably not what was meant
    conflicts                                an address, mount or service that has two owners
    outlets                                  an outlet of a fence device that two nodes share
    databases                                the node list of our two database agents
    remote_addresses                         an address that a remote node could keep after its stop
    dlm                                      DLM's fence program
    effects                                  settings that have no effect
"""
