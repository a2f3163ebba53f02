# SPDX-License-Identifier: GPL-2.0-or-later
"""Values, formats and quorum rules of the cluster layer on corosync."""
