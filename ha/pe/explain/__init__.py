# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha explain`: why a resource is where it is, why not elsewhere, and the smallest change that would move it.

recorded_run  schedules a CIB with reasons, and finds where resources will run
account       puts the scheduler's reasons into words
causes        finds the root causes that keep a resource from running
changes       lists the changes that an operator could make
search        finds the smallest of those changes that works
trials        tries one change on a copy of the CIB
order_cycles  finds order constraints that contradict each other
"""
