# SPDX-License-Identifier: GPL-2.0-or-later
"""An alias of `ha.playground`. A playground started by release 0.1.0 uses this module name to power a node on."""
