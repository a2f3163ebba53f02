# SPDX-License-Identifier: GPL-2.0-or-later
"""Describes answers that a route has encoded itself."""

from __future__ import annotations

from typing import Any

from litestar.openapi import ResponseSpec


def returns(kind: Any) -> dict[int, ResponseSpec]:
    """Return the `responses` of a route whose 200 is the JSON of a `kind`."""
    return {200: ResponseSpec(kind, description="The document.", generate_examples=False)}
