# SPDX-License-Identifier: GPL-2.0-or-later
"""What the gate and the release check report about their tests. tests/conftest.py loads the first three as plugins.

outcomes        names each failure at once, collects failures and skips, and fails a test that lacks a program
meter           writes each test's processor time to a file
continuation    adds each result to the record, and leaves out the tests that have passed
times           sums up the meter's file: `python -m tests.reports.times`
record          the file in which the release check keeps its results
"""
