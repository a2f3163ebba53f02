# SPDX-License-Identifier: GPL-2.0-or-later
"""The policy engine and crm_simulate against Pacemaker's cases, which lie outside this repository.

cases          finds the cases and runs our crm_simulate on them in this process
checker/       compares the output of a crm_simulate with the recorded output
generator/     random CIBs, and large regular CIBs for benchmarks
run            prints how many cases reach each level; rewrites the ratchet
altered        the cases with one to three things changed (alterations), decided by a given crm_simulate and by ours
reference      another crm_simulate beside ours, on one CIB
oracle         random clusters, decided by an old crm_simulate and by ours; what is due to its age
play           random clusters, every transition played to its end; the kinds of what never rests (restless)
diffs          deciding after diffs beside deciding from scratch
determinism    equal inputs give equal bytes, on every case
fuzz           crm_simulate and crm_verify on spoiled input (mutations)
newer.json     digests of those of our answers that the newest release gave as well, and an old one did not
ratchet.json   per level, the cases that pass; `test_ratchet` fails when one of them no longer does
"""
