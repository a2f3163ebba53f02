# SPDX-License-Identifier: GPL-2.0-or-later
"""Configures fence devices and requests fencing. `ha.client.fence_state` has what only reads.

devices     fence devices and levels in the configuration
requests    requests to stonithd: fence, confirm, history and device tests
by_hand     the checks before an operator fences a node
membership  why a node was declared dead, and quorum without lost nodes
dlm         fencing on behalf of DLM
"""
