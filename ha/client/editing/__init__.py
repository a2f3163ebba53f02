# SPDX-License-Identifier: GPL-2.0-or-later
"""The changes that `ha` and the compatible tools both make. They write to any CIB source.

editor      a CIB source with the scheduler's view of it, and lookup by name
draft       a CIB source in memory, on which `ha` collects the writes of one plan
moves       move, ban and clear
values      parameters and meta attributes of a resource
references  delete elements with all that refers to them
failures    cleanup
transient   node attributes that last until the node leaves
"""
