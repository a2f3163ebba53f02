# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster information base (CIB): the configuration and status of the cluster, as one XML document on every node.

    caller ── Write ──► cib ── Forward ──► the CIB primary (the DC's cib)
                                             apply, validate, number             core/admission, core/writer
                                             Propose ──► every member's cib      core/member, core/journal
                                             all have it on disk: Commit         core/commits
    caller ◄── Written ────────────────────┘     │
                                                 ▼
    readers ◄── shared memory: an immutable segment for each commit, and one word that names the newest
    subscribers ◄── Changed (a v2 diff)                                          core/readers

A version passes through three states:

1. Applied: it is in this node's memory. The newest applied version is called the head.
2. Durable: it is on this node's disk, and acknowledged to the CIB primary.
3. Committed: every member has applied it, and every working disk has stored it (core/storage has the exact rule).

Only committed versions are published to readers and acknowledged to callers.
"""
