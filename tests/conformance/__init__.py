# SPDX-License-Identifier: GPL-2.0-or-later
"""Compares our scheduler and crm_simulate with Pacemaker's. Its regression cases are not in this repository.

cases finds the cases and runs our crm_simulate on them in this process checker/ compares the output of a crm_simulate
with the recorded output generator/ random CIBs, and large regular CIBs for benchmarks run prints how many cases reach
each level, and updates ratchet.json altered compares ours with a given crm_simulate on cases with random changes
(alterations) reference compares ours with another crm_simulate on one CIB oracle compares ours with an old crm_simulate
on random clusters play plays random clusters until they are idle; restless classifies those that never are diffs
compares incremental scheduling with full runs determinism checks that equal inputs give equal bytes fuzz runs
crm_simulate and crm_verify on malformed input (mutations) newer.json digests of our results that differ from an old
release and match the newest one ratchet.json the cases that pass at each level; `test_ratchet` fails if one no longer
does
"""
