# SPDX-License-Identifier: GPL-2.0-or-later
"""stonithd, the fencing daemon: makes sure that a lost node is down before its resources start elsewhere."""
