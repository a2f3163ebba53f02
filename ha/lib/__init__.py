# SPDX-License-Identifier: GPL-2.0-or-later
"""The small libraries below the workers. They import only each other, and the last four also `ha.root`.

    crypto              FIPS mode, the ciphers and the CIB's checksum
    directives          the line syntax of ha.cf and similar files
    errors              the base of exceptions that carry a remedy
    escaping            makes users' text safe to print
    fence_packages      the distribution's package that has a fence agent
    log_events          the events of the log, with their fields
    machine             the interface of a pure core: its events and its effects
    masking             the one rule for what is secret, and the function that masks it
    network_interfaces  this machine's interfaces and addresses
    proc                the one reader of /proc, which takes any bytes
    reachability        finds what can be reached in a graph
    recording           the format in which a core's events and effects are recorded
    saved_text          decodes text files as people save them
    system_calls        the calls that some builds of Python lack
    tls_client          the TLS settings of every client
    whole_file          reads a file up to a limit, and replaces one atomically

    environment         the files that set variables for agents, such as /etc/default/heartbeat
    sbd                 the settings and the state of the local sbd daemon
    ssh                 the call that runs a command as root on another node
    unit_guards         the files by which only the cluster starts its systemd units

This file imports none of them, so that a process loads only those that it uses.
"""
