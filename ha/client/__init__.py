# SPDX-License-Identifier: GPL-2.0-or-later
"""The Python API for operating a cluster. The `ha` command is a thin layer over it.

Functions take the node's `ha.root.Root`, return typed records, and raise `errors.ClientError`. They never print. A
change is proposed first, which changes nothing, and then committed (`proposals`). docs/reference/python.md lists the
modules and functions that are offered; the others may change.
"""
