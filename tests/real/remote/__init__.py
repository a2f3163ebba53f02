# SPDX-License-Identifier: GPL-2.0-or-later
"""Remote nodes with Debian's pacemaker-remoted."""
