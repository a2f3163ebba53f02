# SPDX-License-Identifier: GPL-2.0-or-later
"""A copy of a CIB in memory, which takes the same writes as the cluster's."""

from __future__ import annotations

import copy

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.refusal import Refusal
from ha.cib.model.document import Document
from ha.cib.model.query import answer
from ha.cib.model.validated_write import apply_write
from ha.cib.msg import Operation, Write, Written
from ha.cib.schema import load as load_schema
from ha.client.errors import SourceError

REQUEST_ID = "draft"


class Draft:
    """A CibSource. ACLs are not applied: the cluster does that when the finished change is written."""

    def __init__(self, cib: Element) -> None:
        with SourceError.wrapping(Refusal):
            self._document = Document(copy.deepcopy(cib))

    @property
    def root(self) -> Element:
        """The <cib> element with all writes so far."""
        return self._document.root

    def read(self) -> bytes:
        return etree.tostring(self.root)

    def query(self, *, scope: str = "", xpath: str = "", no_children: bool = False) -> str:
        with SourceError.wrapping(Refusal):
            return etree.tostring(answer(self.root, scope, xpath, no_children), encoding="unicode", with_tail=False)

    def write(
        self, operation: Operation, *, scope: str = "", xpath: str = "", xml: str = "", allow_create: bool = False,
        force: bool = False, user: str = "",
    ) -> Written:  # fmt: skip
        request = Write(
            request_id=REQUEST_ID, operation=operation, scope=scope, xpath=xpath, xml=xml, allow_create=allow_create,
            force=force,
        )  # fmt: skip
        try:
            apply_write(self._document, request, load_schema())
        except Refusal as refusal:
            return Written(request_id=REQUEST_ID, outcome="refused", rc=refusal.rc, reason=str(refusal))
        return Written(request_id=REQUEST_ID, outcome="committed", version=self._document.version)
