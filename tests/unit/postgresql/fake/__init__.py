# SPDX-License-Identifier: GPL-2.0-or-later
"""Simulated PostgreSQL servers and a cluster manager, on which the real agent runs without root and without waiting.

    manager = running_cluster()              # n1 is the primary, n2 and n3 follow it, and a client commits
    manager.world["n1"].power_off()
    manager.run(30)
    assert manager.primary == "n2" and manager.world.commits_go_on()

A broken promise raises AssertionError in the moment in which it happens, whatever the test itself asserts.

host        one node's disk, settings and faults
postmaster  a running server: recovery, streaming, promotion and shutdown
world       the nodes, the time, the client and the CIB, with the promises about commits
programs    pg_ctl, pg_rewind and the other programs
sql         psql, and the answers to the agent's queries
adapters    the agent's own classes, with only their calls to the outside replaced
manager     the stand-in for the cluster manager, with the promises about actions
faults      what can go wrong, and the operator's repair

The fake recognises the agent's SQL, but does not run it. tests/machines does that, on real servers.
"""
