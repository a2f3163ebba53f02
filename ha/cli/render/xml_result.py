# SPDX-License-Identifier: GPL-2.0-or-later
"""A command's XML output: a `<pacemaker-result>` that always ends with a `<status>`, even after a failure.

Source: the API schema that pcs validates against.
"""

from __future__ import annotations

import shlex
from collections.abc import Sequence

from lxml import etree

from ha.cib.language.xml_text import as_xml
from ha.cli.render.api_form import installed_form
from ha.client.exit_codes import words


class XmlResult:
    """A `<pacemaker-result>` under construction. A command appends its elements to `root`, and then calls finish()."""

    def __init__(self, request: Sequence[str]) -> None:
        asked = as_xml(shlex.join(request))
        self.root = etree.Element("pacemaker-result", {"api-version": installed_form().version, "request": asked})

    def finish(self, code: int, errors: Sequence[str] = ()) -> str:
        """Append the <status> element, and return the document as text. Call this only once."""
        status = etree.SubElement(self.root, "status", {"code": str(code), "message": words(code)})
        if errors:
            listed = etree.SubElement(status, "errors")
            for text in errors:
                etree.SubElement(listed, "error").text = as_xml(text)
        return etree.tostring(self.root, encoding="unicode", pretty_print=True)
