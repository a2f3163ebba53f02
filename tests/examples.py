# SPDX-License-Identifier: GPL-2.0-or-later
"""The configurations of docs/examples, compiled to XML."""

from __future__ import annotations

from pathlib import Path

from lxml import etree

from ha.cib.model.document import Document
from ha.config.agents import installed_catalog
from ha.config.form.merging import merge
from ha.config.form.reading import read_form
from ha.root import Root

FOLDER = Path(__file__).parents[1] / "docs" / "examples"


def configuration_of(name: str, folder: Path = FOLDER) -> str:
    """Return the <configuration> of NAME.yaml. Its agents need not be installed."""
    data = (folder / f"{name}.yaml").read_bytes()
    merged = merge(read_form(data, name), Document.empty().root, installed_catalog(Root.choose()))
    return etree.tostring(merged.configuration, encoding="unicode")
