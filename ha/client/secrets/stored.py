# SPDX-License-Identifier: GPL-2.0-or-later
"""Secret parameters: values that are kept in files on every node, while the CIB holds only `lrm://`.

The cluster's own messages never carry a secret. Other nodes get it through ssh, on the standard input of
`cibsecret receive`. Functions raise ClientError, whose text never holds a value.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import NamedTuple

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.ids import derive_id
from ha.cib.language.node_names import node_key
from ha.cib.language.parse import parse_own
from ha.cib.model.query import address_of
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.process.remote_shell import playground_node, run_on
from ha.client.source.cib import CibSource
from ha.client.source.shared_pairs import make_own, shared_pairs
from ha.lrm.model.alerts import SHIPPED_NAMES, STORED_WEBHOOK
from ha.root import Root
from ha.runner import secrets as files

MAX_RECEIVED_BYTES = 64_000_000

Entry = tuple[str, str, str | None]
"""Resource, parameter and value. None removes the secret."""


class Delivery(NamedTuple):
    """What became of secrets that were sent to the other nodes."""

    online: list[str]
    offline: list[str]
    failed: dict[str, str]
    """The online nodes that did not store them, with the reason."""


def store(root: Root, entries: Sequence[Entry], *, replace_all: bool = False) -> None:
    """Store or remove secrets on this node. `replace_all` also removes those that are not among the entries."""
    try:
        if replace_all:
            kept = {(resource, parameter) for resource, parameter, _ in entries}
            entries = [*((r, p, None) for r, p, _ in files.all_secrets(root) if (r, p) not in kept), *entries]
        for resource, parameter, value in entries:
            if value is None:
                files.remove(root, resource, parameter)
            else:
                files.write(root, resource, parameter, value)
    except (files.SecretError, OSError) as error:
        raise ClientError(Exit.ERROR, f"cannot store the secret: {error}") from error


def stored_value(root: Root, resource: str, parameter: str) -> str | None:
    """Return this node's value of a secret, or None if it is missing, damaged or not readable for this user."""
    try:
        return files.read(root, resource, parameter)
    except files.SecretError:
        return None


def send(root: Root, cib: Element, entries: Sequence[Entry], *, replace_all: bool = False) -> Delivery:
    """Have every other cluster node that is online `store` the entries."""
    listed = (node for node in cib.iterfind("configuration/nodes/node") if node.get("type") != "remote")
    known = {node_key(node.get("uname", "")) for node in listed}
    peers = sorted(known - {root.node_name(), ""})
    up = {node_key(state.get("uname", "")) for state in cib.iterfind("status/node_state[@crmd='online']")}
    delivery = Delivery([name for name in peers if name in up], [name for name in peers if name not in up], {})
    for node in delivery.online:
        try:
            _send_to(root, node, entries, replace_all)
        except ClientError as error:
            delivery.failed[node] = str(error)
    return delivery


def _send_to(root: Root, node: str, entries: Sequence[Entry], replace_all: bool) -> None:
    if (neighbour := playground_node(root, node)) is not None:
        store(neighbour, entries, replace_all=replace_all)
    else:
        payload = json.dumps({"secrets": entries, "everything": replace_all}).encode()
        run_on(root, node, "cibsecret", "receive", data=payload)


def receive(root: Root, payload: bytes) -> None:
    """Store what `send` wrote to the remote shell."""
    if len(payload) > MAX_RECEIVED_BYTES:
        raise ClientError(Exit.DATA_ERROR, f"more than {MAX_RECEIVED_BYTES} bytes were sent")
    try:
        content = json.loads(payload)
        entries = [(str(r), str(p), v if v is None else str(v)) for r, p, v in content["secrets"]]
        replace_all = content["everything"] is True
    except (ValueError, KeyError, TypeError) as error:
        raise ClientError(Exit.DATA_ERROR, f"invalid input: expected secrets ({type(error).__name__})") from None
    store(root, entries, replace_all=replace_all)


def parameter_in(cib: Element, resource: str, parameter: str) -> str:
    """Return the value of a primitive's or alert's parameter in the CIB, or "" if it has none."""
    pair = _pair(_owner(cib, resource), parameter)
    return "" if pair is None else pair.get("value", "")


def set_parameter(source: CibSource, cib: Element, resource: str, parameter: str, value: str | None) -> None:
    """Set a primitive's or alert's parameter, or delete it if `value` is None. `cib` was read from `source`."""
    owner = _owner(cib, resource)
    if _shared(owner, parameter) is not None:
        make_own(source, address_of(owner), "instance_attributes", parameter)
        cib = parse_own(source.read())
        owner = _owner(cib, resource)
    pair = _pair(owner, parameter)
    taken = {each.get("id") for each in cib.iterfind("configuration//*[@id]")}
    if pair is not None:
        operand = etree.Element(pair.tag, {"id": pair.get("id", ""), **({} if value is None else {"value": value})})
    elif value is None:
        return
    elif _is_webhook(owner, parameter):
        operand = etree.Element("alert", id=resource)
        etree.SubElement(operand, "recipient", id=_unused(f"{resource}-recipient", taken), value=value)
    else:
        plain = (each for each in owner.iterfind("instance_attributes[@id]") if each.find("rule") is None)
        set_id = next((each.get("id", "") for each in plain), "") or _unused(f"{resource}-instance_attributes", taken)
        operand = etree.Element(owner.tag, id=resource)
        holder = etree.SubElement(operand, "instance_attributes", id=set_id)
        etree.SubElement(holder, "nvpair", id=_unused(derive_id(set_id, parameter), taken), name=parameter, value=value)
    xml, scope = etree.tostring(operand, encoding="unicode"), "alerts" if owner.tag == "alert" else "resources"
    written = source.write("delete" if value is None else "modify", scope=scope, xml=xml)
    if written.outcome != "committed":
        raise ClientError(written.rc or Exit.ERROR, f"the CIB could not be changed: {written.reason}")


def _unused(name: str, taken: set[str | None]) -> str:
    return next(each for each in (name, *(f"{name}-{n}" for n in range(2, len(taken) + 3))) if each not in taken)


def _owner(cib: Element, name: str) -> Element:
    for owner in (*cib.iterfind("configuration/resources//primitive"), *cib.iterfind("configuration/alerts/alert")):
        if owner.get("id") == name:
            return owner
    raise ClientError(Exit.NO_SUCH_OBJECT, f"there is no resource {name}")


def _is_webhook(owner: Element, parameter: str) -> bool:
    return parameter == STORED_WEBHOOK and SHIPPED_NAMES.get(owner.get("path", "")) == "webhook"


def _pair(owner: Element, parameter: str) -> Element | None:
    """Return the element with the parameter's value. For a webhook, that is the stored recipient, or else the first."""
    if _is_webhook(owner, parameter):
        return min(owner.iterfind("recipient"), key=lambda each: each.get("value") != files.MAGIC, default=None)
    own = (pair for pair in owner.iterfind("instance_attributes/nvpair[@id]") if pair.get("name") == parameter)
    return next(own, _shared(owner, parameter))


def _shared(owner: Element, parameter: str) -> Element | None:
    """Return the definition of a parameter that comes by id-ref."""
    found = (each.definition for each in shared_pairs(owner, "instance_attributes") if each.name == parameter)
    return next(found, None)
