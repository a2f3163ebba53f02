# SPDX-License-Identifier: GPL-2.0-or-later
"""Who may do what through mgmtd, and how much of it."""
