# SPDX-License-Identifier: GPL-2.0-or-later
"""Help without colours, for the compatible tools."""

from __future__ import annotations

import argparse


class _NoColours:
    def __getattr__(self, part: str) -> str:
        return ""


class Help(argparse.HelpFormatter):
    """A help formatter that never uses colours, which argparse does by default since Python 3.14."""

    _theme = _NoColours()
    _decolor = str

    def _set_color(self, *_: object, **__: object) -> None:
        """Do nothing, so that the colourless theme stays in effect."""
