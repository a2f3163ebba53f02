# SPDX-License-Identifier: GPL-2.0-or-later
"""What clones and bundles have in common: instances, which get places and roles, and are told of each other."""
