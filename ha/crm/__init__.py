# SPDX-License-Identifier: GPL-2.0-or-later
"""The crmd, the controller of the cluster. `core` has the map of its parts."""
