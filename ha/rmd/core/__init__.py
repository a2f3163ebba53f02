# SPDX-License-Identifier: GPL-2.0-or-later
"""rmd's decisions, without I/O or a clock.

lifecycle   stop, reload and escalation; it combines `departure` and `reload`, and emits `actions`
restarts    when a process that exited is restarted, and when rmd stops trying
dependants  which workers restart together
vital       manual stops of workers that the node cannot do without
handover    what a reload passes to the new image
pair        whether apphbd is frozen
recoveries  when recovery scripts run for failed applications
"""
