# SPDX-License-Identifier: GPL-2.0-or-later
"""What clones and bundles share: assigning instances to nodes, promoting them, and notifying them of changes."""
