# SPDX-License-Identifier: GPL-2.0-or-later
"""Feeds every parser of external input with corrupted samples from its corpus.

    python -m tests.fuzz [--examples 100000] [--seed 1] [--target NAME] ...

The gate runs a short round (test_targets.py). Input that once broke a parser is added to its corpus.
`tests.fuzz.programs` sends well-formed but semantically invalid messages to the workers' cores.
"""
