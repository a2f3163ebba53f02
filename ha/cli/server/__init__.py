# SPDX-License-Identifier: GPL-2.0-or-later
"""The commands' side of toolsd (`ha.toolsd`): client.c passes a call to it."""
