# SPDX-License-Identifier: GPL-2.0-or-later
"""The decisions of the two workers on corosync: `transport` and `membership`, and the parts that they share."""
