# SPDX-License-Identifier: GPL-2.0-or-later
"""What the gate reports about a run of pytest. tests/conftest.py loads the first two modules as plugins.

outcomes    names each failure at once, collects failures and skips, and fails a test that lacks a program
meter       writes each test's processor time to a file
times       sums up that file: `python -m tests.reports.times`
"""
