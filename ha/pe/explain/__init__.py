# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha explain`: why a resource is where it is, why not elsewhere, and the smallest change that would move it.

`trial` schedules a CIB and finds where resources end up, `account` puts the scheduler's reasons into words, `causes`
finds why a resource does not run, `changes` lists what an operator could change, and `search` tries that on copies.
"""
