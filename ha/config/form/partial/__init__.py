# SPDX-License-Identifier: GPL-2.0-or-later
"""A partial form, as `ha apply --merge` takes it: each entry is added or replaces the entry of its name.

The modules here decide which existing element an entry stands for, and return the elements that stay. Building and
checking the result is the same as for a complete form.

resources     entries by id; a member of a group is replaced in its place
constraints   entries by id, or else by what they are about
attributes    options, defaults and the attributes of nodes, each of which is an entry
sections      the choice among those, and the sections whose entries have plain names
"""
