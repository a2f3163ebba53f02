# SPDX-License-Identifier: GPL-2.0-or-later
"""The pengine's I/O adapter.

decisions     runs the scheduler in a thread, outside the event loop
cached_cib    keeps the CIB and the incremental scheduler from one run to the next
saved_inputs  saves each input for replay
collector     pauses the garbage collector during a run
"""
