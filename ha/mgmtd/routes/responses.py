# SPDX-License-Identifier: GPL-2.0-or-later
"""Answers that a route or a job has encoded itself."""

from __future__ import annotations

from typing import Any

from litestar import MediaType, Response
from litestar.openapi import ResponseSpec

from ha.mgmtd.jobs.model import Document, ReadJob
from ha.mgmtd.jobs.running import Slots, answer_of
from ha.mgmtd.node import Node


class JobReader:
    """Answers requests about one subject by jobs, one at a time."""

    def __init__(self, node: Node, subject: str) -> None:
        self._node = node
        self._slots = Slots(1, f"too many requests are waiting for {subject}")

    async def answer(self, reader: str, *arguments: object) -> Response[bytes]:
        """Return the document of a ReadJob, with the ETag of the configuration."""
        async with self._slots.slot():
            found = await answer_of(self._node.root(), ReadJob(reader, arguments), Document)
        return Response(bytes(found.json), media_type=MediaType.JSON, headers={"ETag": found.etag})


def returns(kind: Any) -> dict[int, ResponseSpec]:
    """Return the `responses` of a route whose 200 is the JSON of a `kind`."""
    return {200: ResponseSpec(kind, description="The document.", generate_examples=False)}
