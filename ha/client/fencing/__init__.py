# SPDX-License-Identifier: GPL-2.0-or-later
"""Fencing.

devices   fence devices and levels in the configuration
requests  fence, confirm, history, status and tests, asked of stonithd
by_hand   the checks before an operator fences a node
arming    the cluster option that suspends fencing
history   the history as crm_mon and stonith_admin show it
"""
