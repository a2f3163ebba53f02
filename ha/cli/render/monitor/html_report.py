# SPDX-License-Identifier: GPL-2.0-or-later
"""Convert crm_mon's text report into an HTML page of nested lists, coloured by keywords."""

from __future__ import annotations

import html
import re
from collections.abc import Iterable, Iterator

STYLE = "body{font-family:sans-serif}.bad{color:#b00}.idle{color:#06c}.good{color:#070}"
COLOURS = (
    ("bad", re.compile(r"OFFLINE|UNCLEAN|FAILED|BLOCKED|WITHOUT|MIXED-VERSION|\bStopped\b|returned|could not|is RED")),
    ("idle", re.compile(r"standby|maintenance|unmanaged|DISABLED|pending|disabled|is YELLOW")),
    ("good", re.compile(r"[Oo]nline|Started|Promoted|Unpromoted|Active|with quorum")),
)
"""(CSS class, pattern). The first pattern found in a line selects the line's class."""
ITEM = re.compile(r"( *)\* (.*)")


def page(lines: Iterable[str], *, title: str, stylesheet: str = "", refresh_s: int = 0) -> Iterator[str]:
    """Yield the HTML page for the text report in `lines`. With `refresh_s`, browsers reload it at that interval."""
    yield f'<!DOCTYPE html>\n<html lang="en">\n<head>\n<meta charset="utf-8">\n<title>{html.escape(title)}</title>'
    if refresh_s:
        yield f'<meta http-equiv="refresh" content="{refresh_s}">'
    yield f"<style>{STYLE}</style>"
    if stylesheet:
        yield f'<link rel="stylesheet" href="{html.escape(stylesheet)}">'
    yield "</head>\n<body>"
    depth = 0
    for line in lines:
        item = ITEM.fullmatch(line)
        wanted = 0 if item is None else len(item[1]) // 2
        yield from ["</ul>"] * (depth - wanted)
        yield from ["<ul>"] * (wanted - depth)
        depth = wanted
        if item is not None:
            yield f"<li{_colour(item[2])}>{html.escape(item[2])}</li>"
        elif line.startswith(" "):
            yield f"<p>{html.escape(line.strip())}</p>"
        elif line:
            yield f"<h2>{html.escape(line.removesuffix(':'))}</h2>"
    yield from ["</ul>"] * depth
    yield "</body>\n</html>"


def _colour(text: str) -> str:
    return next((f' class="{name}"' for name, pattern in COLOURS if pattern.search(text)), "")
