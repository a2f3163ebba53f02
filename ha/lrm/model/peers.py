# SPDX-License-Identifier: GPL-2.0-or-later
"""The addresses of the local workers that lrmd exchanges messages with."""

from __future__ import annotations

from ha.lib.machine import Local

CONNECTD = Local("connectd")
CRMD = Local("crmd")
RMD = Local("rmd")
STONITHD = Local("stonithd")
