# SPDX-License-Identifier: GPL-2.0-or-later
"""rmd, the root supervisor: forks every worker, and restarts it when it dies or misses its heartbeat deadline.

rmd embeds the `supervisor` package for its stanzas, process states and supervisorctl. It replaces the parts that count
in whole seconds or start a process with exec. rmd has no threads. It and apphbd monitor each other.
"""
