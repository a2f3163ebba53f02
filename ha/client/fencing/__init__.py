# SPDX-License-Identifier: GPL-2.0-or-later
"""Configures fence devices, requests fencing and reads its history.

devices          fence devices and levels in the configuration
requests         requests to stonithd: fence, confirm, history, status and device tests
by_hand          the checks before an operator fences a node
arming           the cluster option that suspends fencing
history          the history as crm_mon and stonith_admin show it
document         the JSON form of the fencing status
prediction       whether a node can be fenced, and how long that may take
device_evidence  what tests and the history show about a device
dlm              fencing on behalf of DLM
"""
