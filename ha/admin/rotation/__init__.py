# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha keys rotate`. Imports point down this map.

steps             the coordinator on the built-in layer, and `rotate` for either layer
corosync_steps    the coordinator on corosync
guard             the process that ends an offer when the coordinator is lost
node              serves the requests on each node
offer             a key in corosync's key file that is not loaded yet
corosync          this node's corosync and its key file
requests          what the coordinator sends
"""
