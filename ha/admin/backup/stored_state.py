# SPDX-License-Identifier: GPL-2.0-or-later
"""The CIB and the node list, as a node stores them and as a backup holds them."""

from __future__ import annotations

from lxml import etree
from lxml.etree import _Element as Element

from ha.admin.setup.placing import cib_files, place
from ha.ccm.model import state as ccm_state
from ha.ccm.msg import NodeList, next_era
from ha.cib.io.files import CibFiles
from ha.cib.io.pacemaker_folder import PacemakerFolder
from ha.cib.language.parse import parse
from ha.cib.language.refusal import Refusal
from ha.cib.language.web_tokens import token_entries
from ha.cib.model.document import Document
from ha.cib.model.loading import rebuild
from ha.cib.model.replica import Replica
from ha.cib.model.store import LoadedCib
from ha.cib.model.version import numbers_of
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source import restore_maintenance
from ha.client.source.cib import read_cib
from ha.ipc.client import listens
from ha.lib.machine import Persist
from ha.rmd.io.mode import cluster_layer
from ha.root import Root
from ha.shell import durable

_OF_THE_MEMBERSHIP = ("have-quorum", "dc-uuid", "no-quorum-panic")


def current_cib(root: Root) -> Element:
    """Return the CIB of the running node, or the one with which it would start. Raises OSError too."""
    if listens(root.socket_address("cib")):
        return parse(read_cib(root, "ha"), is_own=True)
    xml, records, notes = CibFiles(root.cib_dir).load()
    if not xml and (damaged := [*root.cib_dir.glob("cib.auto.*"), *root.cib_dir.glob("cib.xml")]):
        raise ClientError(Exit.DATA_ERROR, "; ".join((f"the stored CIB is damaged: {damaged[0]}", *notes)))
    replica = Replica()
    list(rebuild(replica, LoadedCib(xml=xml, records=records)))
    offered = PacemakerFolder(root, "", dict).offered_cib() if cluster_layer(root) == "corosync" else b""
    found = (parse(each, is_own=True) for each in (replica.head.to_bytes(), offered) if each)
    return max(found, key=numbers_of)


def lasting_part(cib: str) -> Element:
    """Return a CIB without a restore's maintenance mode, and with no status but the HTTP API's tokens: no ticket."""
    with ClientError.wrapping(Refusal, Exit.DATA_ERROR, "the CIB of the backup is invalid: "):
        result = restore_maintenance.removed(Document.from_bytes(cib.encode()).root)
    if len(result.findall("configuration/crm_config")) != 1:
        raise ClientError(Exit.DATA_ERROR, "the CIB of the backup is invalid: expected one <crm_config>")
    tokens = token_entries(result)
    for status in result.findall("status"):
        status.clear()
        if tokens:
            etree.SubElement(status, "tickets").extend(tokens)
    for name in _OF_THE_MEMBERSHIP:
        result.attrib.pop(name, "")
    return result


def store_cib(root: Root, cib: str) -> None:
    """Write the first CIB of a node that has never run. Raises OSError."""
    files = cib_files(root, cib.encode())
    for file in reversed(files):
        file.path.unlink(missing_ok=True)
    place(files)


def membership(root: Root) -> ccm_state.State:
    try:
        return ccm_state.load(durable.load(root.state("ccm")))
    except (ccm_state.StateError, durable.DurableError) as error:
        raise ClientError(Exit.DATA_ERROR, f"cannot read the node list in {root.state('ccm')}: {error}") from error


def store_membership(root: Root, nodes: NodeList | None, view_number: int) -> None:
    """Write the node list of a node that has never run. Raises OSError.

    Its views begin a new era. So they rank above the original's grants in a tie-breaker, and above the CIB of an
    original node that returns.
    """
    state = ccm_state.State(promised=next_era(view_number, 0), nodes=nodes)
    durable.Store(root.state("ccm")).save(Persist(ccm_state.STATE_NAME, ccm_state.encode(state)))
