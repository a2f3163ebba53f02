# SPDX-License-Identifier: GPL-2.0-or-later
"""Secret parameters: which ones are `declared`, the `masked_cib` of a remote user, and the values that are `stored`."""
