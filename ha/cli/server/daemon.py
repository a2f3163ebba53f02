# SPDX-License-Identifier: GPL-2.0-or-later
"""The entry point of toolsd, under the module name that users' stanzas contain."""

from ha.toolsd.daemon import main

__all__ = ["main"]
