# SPDX-License-Identifier: GPL-2.0-or-later
"""The `ha` command: one file for each group of verbs. They parse arguments, call `ha.client` and print the result.

If the verbs of a group need different parts of the product, its file only lists them (`lazy_verbs`).
"""
