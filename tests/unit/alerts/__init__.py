# SPDX-License-Identifier: GPL-2.0-or-later
"""The shipped alert agents and `ha alert`."""
