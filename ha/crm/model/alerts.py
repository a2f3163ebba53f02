# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads the alerts section of the CIB, and builds the variables that an alert agent gets for an event.

Names and meanings are those of "Alerts" in Pacemaker Explained. An agent is called once for each recipient, or once if
it has none. Without <select> it gets node, fencing and resource events, but no attribute events. The shipped agents
`mail` and `webhook` get none of these, but the kinds "review" and "test".
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Literal

from lxml.etree import _Element as Element
from msgspec import Struct

from ha.cib.language.attribute_sets import read_sets
from ha.cib.language.rules import RuleInput
from ha.cib.language.values import boolean, interval_ms
from ha.crm.model import COMPATIBLE_WITH
from ha.crm.model.history import STATUS_CODES, target_rc
from ha.lrm.model.alerts import SHIPPED_NAMES
from ha.lrm.msg import OperationResult, RunAlert
from ha.pe.model.document import Document
from ha.stonith.msg import Fenced

Kind = Literal["node", "fencing", "resource", "attribute", "review", "test"]
DEFAULT_KINDS: frozenset[Kind] = frozenset(("node", "fencing", "resource"))
SELECTORS: Mapping[str, Kind] = {
    "select_nodes": "node",
    "select_fencing": "fencing",
    "select_resources": "resource",
    "select_attributes": "attribute",
}
DEFAULT_TIMEOUT_MS = 30_000
REVIEW_TIMEOUT_MS = 90_000
"""The time that a shipped agent has to examine the cluster. Its configured timeout is for the receiver."""
DEFAULT_TIMESTAMP_FORMAT = "%H:%M:%S.%06N"
MAX_AGENTS = 100
"""The most calls for one event, counting each recipient of each alert. Further ones are skipped."""

RC_WORDS: Mapping[int, str] = {
    0: "ok",
    1: "error",
    2: "invalid parameter",
    3: "unimplemented feature",
    4: "insufficient privileges",
    5: "not installed",
    6: "not configured",
    7: "not running",
    8: "promoted",
    9: "failed promoted",
    190: "degraded",
    191: "promoted degraded",
}
STATUS_WORDS: Mapping[str, str] = {
    "cancelled": "Cancelled",
    "timeout": "Timed Out",
    "not supported": "NOT SUPPORTED",
    "error": "Error",
    "not installed": "NOT INSTALLED",
    "not connected": "No executor connection",
    "invalid": "Cannot execute now",
    "no secrets": "CIB secrets unavailable",
}


class AlertAgent(Struct, frozen=True):
    """One alert agent with one of its recipients."""

    alert: str
    path: str
    kinds: frozenset[Kind] = DEFAULT_KINDS
    attributes: frozenset[str] | None = None
    """The names of the attributes whose changes it gets, or None for all."""
    recipient: str | None = None
    timeout_ms: int = DEFAULT_TIMEOUT_MS
    timestamp_format: str = DEFAULT_TIMESTAMP_FORMAT
    parameters: Mapping[str, str] = {}
    """Its instance attributes, which become environment variables with the same names."""
    recipient_id: str = ""
    """Set only for a shipped agent."""

    @property
    def is_shipped(self) -> bool:
        return self.path in SHIPPED_NAMES

    def wants(self, event: AlertEvent) -> bool:
        if self.is_shipped or event.kind not in self.kinds:
            return False
        return (
            event.kind != "attribute" or self.attributes is None or event.variables["attribute_name"] in self.attributes
        )


class AlertEvent(Struct, frozen=True):
    """An event that alert agents may be called for."""

    kind: Kind
    at_ms: int
    """The Unix time of the event."""
    variables: Mapping[str, str]
    """The CRM_alert_* environment variables, without that prefix."""


def read_alerts(section: Element, now_s: int) -> tuple[AlertAgent, ...]:
    """Return the enabled agents and recipients of an <alerts> element, in order. An invalid value counts as not set."""
    document = Document(section)
    found: list[AlertAgent] = []
    for alert in section.iterfind("alert"):
        meta, parameters = _blocks(document, [alert], now_s)
        recipients = alert.findall("recipient")
        if boolean(meta.get("enabled")) is False:
            continue
        if not recipients:
            found.append(_agent(alert, None, meta, parameters))
        for recipient in recipients:
            meta, parameters = _blocks(document, [recipient, alert], now_s)
            if boolean(meta.get("enabled")) is not False:
                found.append(_agent(alert, recipient, meta, parameters))
    return tuple(found)


def _blocks(document: Document, holders: list[Element], now_s: int) -> tuple[dict[str, str], dict[str, str]]:
    """Return the meta attributes and the instance attributes of these elements. An earlier element takes precedence."""
    meta: dict[str, str] = {}
    parameters: dict[str, str] = {}
    given = RuleInput(now_s, document.resolve)
    for holder in holders:
        read_sets(holder, "meta_attributes", given, meta)
        read_sets(holder, "instance_attributes", given, parameters)
    return meta, parameters


def _agent(
    alert: Element, recipient: Element | None, meta: Mapping[str, str], parameters: Mapping[str, str]
) -> AlertAgent:
    kinds = frozenset(SELECTORS[str(each.tag)] for each in alert.iterfind("select/*") if each.tag in SELECTORS)
    names = frozenset(each.get("name", "") for each in alert.iterfind("select/select_attributes/attribute"))
    return AlertAgent(
        alert=alert.get("id", ""),
        path=alert.get("path", ""),
        kinds=kinds or DEFAULT_KINDS,
        attributes=names or None,
        recipient=None if recipient is None else recipient.get("value", ""),
        timeout_ms=interval_ms(meta.get("timeout")) or DEFAULT_TIMEOUT_MS,
        timestamp_format=meta.get("timestamp-format") or DEFAULT_TIMESTAMP_FORMAT,
        parameters=parameters,
        recipient_id=recipient.get("id", "") if recipient is not None and alert.get("path") in SHIPPED_NAMES else "",
    )


def call_of(agent: AlertAgent, event: AlertEvent, sequence: int) -> RunAlert:
    """Return the request with which lrmd calls the agent for this event."""
    variables = {"version": COMPATIBLE_WITH, "node_sequence": str(sequence), "kind": event.kind, **event.variables}
    timeout_ms = agent.timeout_ms
    if agent.recipient is not None:
        variables["recipient"] = agent.recipient
    if agent.is_shipped:
        variables |= {"receiver": f"{agent.alert}/{agent.recipient_id}", "timeout": str(timeout_ms)}
        timeout_ms += REVIEW_TIMEOUT_MS
    return RunAlert(
        alert=agent.alert, path=agent.path, timeout_ms=timeout_ms, at_ms=event.at_ms,
        timestamp_format=agent.timestamp_format,
        environment={**agent.parameters, **{f"CRM_alert_{name}": value for name, value in variables.items()}},
    )  # fmt: skip


def sample_call(agent: AlertAgent) -> RunAlert:
    """Return a request that has the agent's settings, and no event."""
    return call_of(agent, AlertEvent("test", 0, {}), 0)


# Events --------------------------------------------------------------------------------------------------------------


def node_event(node: str, node_id: str, desc: Literal["member", "lost"], at_ms: int) -> AlertEvent:
    return AlertEvent("node", at_ms, {"node": node, "nodeid": node_id, "desc": desc})


def fencing_event(message: Fenced, at_ms: int) -> AlertEvent:
    outcome = "OK" if message.ok else f"failed: {message.reason}"
    by = f" by {message.executor}" if message.executor else ""
    desc = f"Operation {message.action} of {message.target}{by}: {outcome} (ref={message.request_id})"
    variables = {"node": message.target, "task": message.action, "rc": str(int(not message.ok)), "desc": desc}
    return AlertEvent("fencing", at_ms, variables)


def attribute_event(node: str, name: str, value: str, at_ms: int) -> AlertEvent:
    """Return the event for a changed attribute. `value` is "" if the attribute was deleted."""
    return AlertEvent("attribute", at_ms, {"node": node, "attribute_name": name, "attribute_value": value})


def resource_event(node: str, result: OperationResult, at_ms: int) -> AlertEvent | None:
    """Return the event for a result, or None for an operation that did not run and for a probe with the expected
    result.
    """
    if result.status in ("pending", "cancelled") or result.call_id == 0:
        return None
    wanted = target_rc(result)
    is_probe = result.operation == "monitor" and result.interval_ms == 0
    if is_probe and result.status == "done" and result.rc == wanted:
        return None
    variables = {
        "node": node,
        "rsc": result.resource.id,
        "task": result.operation,
        "interval": str(result.interval_ms),
        "rc": str(result.rc),
        "target_rc": str(wanted),
        "status": str(STATUS_CODES[result.status]),
        "exec_time": str(result.exec_ms),
        "desc": _desc(result),
    }
    return AlertEvent("resource", at_ms, variables)


def _desc(result: OperationResult) -> str:
    if result.status == "done":
        return RC_WORDS.get(result.rc, f"code {result.rc}")
    return STATUS_WORDS.get(result.status, result.status)
