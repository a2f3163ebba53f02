# SPDX-License-Identifier: GPL-2.0-or-later
"""haresources mode, Heartbeat's original way to run services: two nodes, resource groups in one file, and no CRM."""
