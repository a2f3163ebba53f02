# SPDX-License-Identifier: GPL-2.0-or-later
"""The core of haresources mode: decides which of two nodes runs which resource groups.

machine       the Machine: dispatches events, and handles startup and shutdown
conversation  the protocol by which the two nodes agree on who holds which groups
lost_peer     fences a lost node before its groups start here
peer          what is known about the other node
work          runs the groups' scripts, one at a time
record        the state that survives a restart of the worker
announce      sends messages in Heartbeat's format
"""
