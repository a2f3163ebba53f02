# SPDX-License-Identifier: GPL-2.0-or-later
"""mgmtd and its console against real nodes."""
