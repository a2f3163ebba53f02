# SPDX-License-Identifier: GPL-2.0-or-later
"""The kinds of resources: one file each, named after the kind's element in the CIB.

To add a kind, subclass `Resource` or a similar kind, list the class in `table`, and add its element to the CIB schema.
"""
