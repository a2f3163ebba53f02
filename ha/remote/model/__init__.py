# SPDX-License-Identifier: GPL-2.0-or-later
"""The values and formats of Pacemaker Remote."""
