# SPDX-License-Identifier: GPL-2.0-or-later
"""A change of the configuration that was under way when the quorum was lost: the others may know it, or not (P1).

The CIB keeps it, for it may have been acknowledged (P3). But those who take over after the grace count on what *their*
configuration has this node stop. So without fencing a partition without quorum goes by the confirmed configuration,
the last one that its cib had shown. Only where the change has it stop more, or sooner, that is done first.

Every crmd asks its cib before anybody leads it anew. Once the two are seen to differ, the confirmed one is kept in a
file for the worker's successors, with the epoch and checksum of the other: the next partition with quorum raises that.
"""

from __future__ import annotations

import zlib
from collections.abc import Mapping
from typing import TYPE_CHECKING

from lxml import etree

from ha.ccm.msg import View
from ha.cib.msg import Answer, Query, Version
from ha.crm.core.context import Context
from ha.crm.model.configuration import parse_own, read_configuration
from ha.ipc.limits import MAX_PERSISTED_BYTES
from ha.machine import Keep

if TYPE_CHECKING:
    from ha.crm.core.crmd import Crmd

QUESTION = "confirmed-configuration"
"""The id of the query, and the name of the record: what it stands in for, a new line, the XML."""


class Unconfirmed:
    def __init__(self, crmd: Crmd) -> None:
        self.crmd = crmd
        self.context: Context = crmd.context
        self.instead = ""
        """The configuration by which the DC decides in the place of the CIB's; "" as a rule."""
        self._is_asking = False
        self._shown = ""
        """What the cib had shown when the quorum went, until it is compared with what the partition has."""
        self._stands_for = self._confirmed = ""
        self._goes_first = False
        """The change has more stopped than the confirmed configuration, and that is being done."""
        self._went_first = False

    def began(self, persisted: Mapping[str, bytes]) -> None:
        stands_for, _, confirmed = persisted.get(QUESTION, b"").decode("utf-8", "replace").partition("\n")
        try:
            if confirmed:
                parse_own(confirmed)
        except etree.XMLSyntaxError as error:
            self.context.note("error", f"the file {QUESTION} is damaged, and does not count: {error}")
        else:
            self._stands_for, self._confirmed = stands_for, confirmed

    def saw(self, view: View) -> None:
        """Every crmd, at every view and change of its quorum."""
        if view.quorate or view.joined:  # who joins may bring what has long been acknowledged
            self._is_asking, self._shown = False, ""
        elif set(view.lost) - set(view.left) and not self._shown:
            self._is_asking = True
            self.ask()
        if view.quorate and self._confirmed:
            self._keep("", "")
            self._goes_first = False
            if self.instead:
                self._go_by("", "there is quorum again")

    def ask(self) -> None:
        """Also when the cib is there again."""
        if self._is_asking:
            self.context.send("cib", Query(request_id=QUESTION, scope="configuration"))

    def told(self, answer: Answer) -> None:
        if self._is_asking and answer.rc == 0 and answer.version is not None and answer.version.epoch:
            self._shown = answer.xml
        self._is_asking = False

    def in_force(self, newest: etree._Element, version: Version) -> etree._Element:
        """The DC has read the CIB's configuration: the one to go by."""
        self.instead, self._goes_first = "", False
        if not (self._shown or self._confirmed):
            return newest
        name = f"{version.admin_epoch}.{version.epoch} {zlib.crc32(_text(newest))}"
        if self._shown and name != self._stands_for:
            self._compare(newest, name)
        self._shown = ""
        if name != self._stands_for:
            return newest
        confirmed = parse_own(self._confirmed)
        self._goes_first = not self._went_first and read_configuration(newest).stops_more(read_configuration(confirmed))
        if self._goes_first:
            return newest
        self.instead = self._confirmed
        return confirmed

    def _compare(self, newest: etree._Element, name: str) -> None:
        shown = parse_own(self._shown)
        if _text(shown) != _text(newest) and not read_configuration(shown).stonith_enabled:
            self._keep(name, self._shown)
            self.context.note(
                "warning",
                "a change of the configuration was under way when the quorum was lost, and the others may not know it: "
                "what they would take over without it is stopped here",
            )

    def at_rest(self) -> None:
        """The DC has done what there was to do."""
        if self._goes_first:
            self._goes_first, self._went_first = False, True
            self._go_by(self._confirmed, "the others may go by the configuration before the last change")

    def _go_by(self, instead: str, why: str) -> None:
        self.instead = instead
        if self.crmd.election.is_dc and self.crmd.ground.loaded:
            self.crmd.ground.reload("configuration")
            self.crmd.scheduling.news(why)

    def _keep(self, stands_for: str, confirmed: str) -> None:
        self._stands_for, self._confirmed, self._went_first = stands_for, confirmed, False
        record = f"{stands_for}\n{confirmed}".encode() if confirmed else b""
        if len(record) <= MAX_PERSISTED_BYTES:
            self.context.out.append(Keep(QUESTION, record))


def _text(configuration: etree._Element) -> bytes:
    return etree.tostring(configuration, with_tail=False)
