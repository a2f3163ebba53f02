# SPDX-License-Identifier: GPL-2.0-or-later
"""The data of haresources mode: the file's groups, the sets that a node can hold, its record, and I/O requests."""
