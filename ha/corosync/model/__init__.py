# SPDX-License-Identifier: GPL-2.0-or-later
"""Values and formats of the cluster layer on corosync."""
