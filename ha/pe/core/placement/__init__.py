# SPDX-License-Identifier: GPL-2.0-or-later
"""Which node a resource gets: everything that enters its scores, and the choice."""
