# SPDX-License-Identifier: GPL-2.0-or-later
"""What mgmtd adds in a playground, where it runs beside the nodes and outlives them.

choice  reads the cluster through a living node with quorum
routes  power and network of the nodes
"""
