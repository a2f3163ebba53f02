# SPDX-License-Identifier: GPL-2.0-or-later
"""Sorts the writes that programs make on the survivor of two nodes, and keeps valid those that name a CIB version.

* A change of transient attributes is accepted at once. Nobody expects it to outlast the node.
* A change of the configuration may wait for the fencing of the peer.
* Any other change of the status is treated as in every partition without quorum. In particular, a ticket's grant never
  waits for the fencing, because it could then overtake a later revocation.
"""

from __future__ import annotations

import re

from lxml import etree
from msgspec import Struct
from msgspec.structs import replace

from ha.cib.language.parse import parse_own
from ha.cib.language.refusal import Rc
from ha.cib.model.edit import Transaction
from ha.cib.model.replication_state import ON_PURPOSE
from ha.cib.model.ticket_writes import may_concern_tickets
from ha.cib.model.version import COUNTERS, counters
from ha.cib.msg import Version, Write

CURABLE = (Rc.NO_SUCH, Rc.EXISTS, Rc.CONFIG)
"""The refusals that an earlier change can cure, such as that of a constraint whose resource is still waiting."""

_STATUS_TAG = r"(?:status|node_state|transient_attributes|lrm\w*|tickets|ticket_state)"
_STATUS_PATH = re.compile(rf"/(?:cib)?/{_STATUS_TAG}(?![\w.-])")
_FIRST_TAG = re.compile(r"\s*(?:<\?[^>]*>\s*)?<([\w.-]+)")
_NODE_STATE = r"/cib/status/node_state\[@id='[^']*'\]"
_ELEMENT_OPERATIONS = ("create", "modify", "replace", "delete", "delete-all")


def _operand_tag(write: Write) -> str:
    return found[1] if (found := _FIRST_TAG.match(write.xml)) else ""


def addresses_status(write: Write) -> bool:
    """Return True if the text of a write shows that it can change nothing but the status.

    A program's XPath can leave the status only by its last step (`ha.cib.model.query.is_direct`).
    """
    if write.operation not in _ELEMENT_OPERATIONS:
        return False
    if write.xpath:
        return bool(_STATUS_PATH.match(write.xpath)) and not write.xpath.endswith("/..")
    tag = _operand_tag(write)
    is_attribute = write.scope == "status" and tag in ("instance_attributes", "utilization", "nvpair")
    return is_attribute or re.fullmatch(_STATUS_TAG, tag) is not None


def addresses_node_status(write: Write) -> bool:
    """Like `addresses_status`, but False if the write mentions tickets."""
    return addresses_status(write) and "ticket_state" not in write.xml + write.xpath and "/tickets" not in write.xpath


def may_wait(write: Write) -> bool:
    """Return False if the text of a write shows that it must be answered at once."""
    return not (write.dry_run or write.view is not None or addresses_status(write) or may_concern_tickets(write))


def changes_only_transient_attributes(transaction: Transaction) -> bool:
    """Return True if an applied write has changed nothing but the transient attributes of known nodes."""
    if transaction.touches_configuration or not set(transaction.root_changes()) <= set(COUNTERS):
        return False
    diff = transaction.diff(with_version=False)
    return diff is not None and all(change.get("path") == "/cib" or _is_transient(change) for change in diff)


def _is_transient(change: etree._Element) -> bool:
    path = change.get("path", "")
    if change.get("operation") == "create" and re.fullmatch(_NODE_STATE, path):
        return change[0].tag == "transient_attributes"
    return re.match(rf"{_NODE_STATE}/transient_attributes", path) is not None


def names_version(write: Write) -> bool:
    """Return True for a write that a later version of the CIB refuses: a whole CIB, or a patch with its source."""
    if write.operation == "replace":
        return _operand_tag(write) == "cib" and write.scope in ("", "cib", "all") and not write.xpath
    return write.operation == "patch" and "<source" in write.xml


class PreparedChange(Struct, frozen=True):
    """The effect of a write that names a version, for a later version with the same configuration.

    The fencing raises the version, so the write itself would be refused after its wait. A whole CIB would also bring
    back the status from before the fencing.
    """

    patch: Write
    configuration: str
    """The digest of the configuration that the write was applied to."""

    def for_cib(self, version: Version, configuration: str) -> Write:
        """Return the write for this CIB. If the configuration has changed, it names the old version and is refused."""
        if configuration != self.configuration:
            return self.patch
        diff = parse_own(self.patch.xml, comments=True)
        for source in diff.iterfind("version/source"):
            for name, value in {**counters(version), "ignore-status": "true"}.items():
                source.set(name, value)
        return replace(self.patch, xml=etree.tostring(diff, encoding="unicode"))


def as_patch(write: Write, transaction: Transaction) -> Write:
    """Return a patch with the effect of an applied write, or the write itself if no patch can express that."""
    diff = transaction.diff()
    if diff is None:
        return write
    for result in diff.findall("change[@path='/cib']/change-result"):  # it has have-quorum and dc-uuid as they were
        result.clear()
    diff.set(ON_PURPOSE, "true")  # the transaction has only those changes of records that were allowed
    return replace(write, operation="patch", scope="", xml=etree.tostring(diff, encoding="unicode"))
