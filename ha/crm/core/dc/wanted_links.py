# SPDX-License-Identifier: GPL-2.0-or-later
"""Has the attrd of every node watch the links that resources require (`ha.cib.language.required_links`).

The list is a shared record, so attrd brings it to nodes that join later, and those of earlier releases ignore it.
"""

from __future__ import annotations

from lxml import etree

from ha.attrd.msg import UpdateAttribute
from ha.cib.language.required_links import CARRIERS, WANTED
from ha.crm.core.member.configuration import KnownConfiguration
from ha.crm.core.member.context import Context

_REPORT = f"status/node_state/transient_attributes/instance_attributes/nvpair[@name='{CARRIERS}']"


class WantedLinks:
    def __init__(self, context: Context, configuration: KnownConfiguration) -> None:
        self._context, self._configuration = context, configuration
        self._is_in_use = False
        """The record may exist, so an empty list must be sent too."""

    def load(self, root: etree._Element) -> None:
        """Send the targets of the configuration that was just read from `root`, a <cib> or a <configuration>."""
        targets = self._configuration.current.links.targets
        self._is_in_use = self._is_in_use or bool(targets) or root.find(_REPORT) is not None
        self.send()

    def send(self) -> None:
        if self._is_in_use:
            (node, name), value = WANTED, " ".join(self._configuration.current.links.targets) or None
            request_id = self._context.new_request_id()
            update = UpdateAttribute(request_id=request_id, node=node, name=name, value=value, private=True)
            self._context.send_to_worker("attrd", update)
