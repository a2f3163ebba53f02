# SPDX-License-Identifier: GPL-2.0-or-later
"""Serves the files of the console."""

from __future__ import annotations

from pathlib import Path

from litestar import Response, Router, get
from litestar.exceptions import NotFoundException

from ha.mgmtd.security.access import PUBLIC

FOLDER = Path(__file__).parent.parent / "console"
MEDIA_TYPES = {".html": "text/html", ".css": "text/css", ".js": "text/javascript", ".svg": "image/svg+xml"}


def console_routes() -> Router:
    """Return / and /console/*. Only the files that exist at the start are served."""
    files = {f"/{path.relative_to(FOLDER)}": path for path in FOLDER.rglob("*") if path.suffix in MEDIA_TYPES}

    def answer(name: str) -> Response[bytes]:
        if name not in files:
            raise NotFoundException
        path = files[name]
        return Response(path.read_bytes(), media_type=MEDIA_TYPES[path.suffix], headers={"Cache-Control": "no-cache"})

    @get("/", include_in_schema=False)
    async def index() -> Response[bytes]:
        return answer("/index.html")

    @get("/console/{name:path}", include_in_schema=False)
    async def asset(name: str) -> Response[bytes]:
        return answer(name)

    return Router("/", route_handlers=[index, asset], opt=PUBLIC)
