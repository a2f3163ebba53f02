# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds mistakes in alerts that Pacemaker's tools and ours accept: a relative path, an unusable recipient or format."""

from __future__ import annotations

from collections.abc import Iterator

from ha.cib.language.element import Element
from ha.config.alert_addresses import address_fault
from ha.config.alert_parameters import (
    DEFAULT_FORMAT,
    FORMAT,
    PARAMETERS,
    PROXIES,
    ROUTING_KEY,
    format_fault,
    proxy_fault,
    webhook_fault,
)
from ha.config.spelling import nearest
from ha.config.validation.finding import Finding
from ha.config.validation.tree import label
from ha.lrm.model.alerts import NO_EVENTS, SHIPPED_NAMES


def alert_findings(configuration: Element) -> Iterator[Finding]:
    for alert in configuration.findall("alerts/alert"):
        if not (path := alert.get("path", "")).startswith("/"):
            text = f"alert {label(alert)}: invalid path {path!r}: expected an absolute path"
            yield Finding("error", "parameter-value", label(alert), "path", text, value=path)
        elif path in SHIPPED_NAMES:
            yield from _of_shipped(alert, SHIPPED_NAMES[path])
            yield from _of_parameters(alert, SHIPPED_NAMES[path])


def _of_shipped(alert: Element, agent: str) -> Iterator[Finding]:
    name, addresses = label(alert), alert.findall("recipient")
    if not addresses:
        yield Finding("error", "parameter-value", name, agent, f"alert {name} has no recipient, so it sends nothing")
    senders = alert.findall(".//instance_attributes/nvpair[@name='from']") if agent == "mail" else []
    for each in (*addresses, *senders):
        if fault := address_fault(agent, each.get("value", "")):
            yield Finding("error", "parameter-value", name, agent, f"alert {name}: {fault}", value=each.get("id", ""))
    if [each.get("name") for each in alert.findall("select//*")] not in ([], [None, NO_EVENTS]):
        text = f"alert {name}: select has no effect, because {agent} reports problems and not single events"
        yield Finding("warning", "no-effect", name, "select", text)


def _of_parameters(alert: Element, agent: str) -> Iterator[Finding]:
    name, known = label(alert), PARAMETERS[agent]
    pairs = alert.findall(".//instance_attributes/nvpair")
    given = [(each.get("name", ""), each.get("value", "")) for each in pairs if each.get("name")]
    for key, value in given:
        if key not in known:
            text = (
                f"alert {name}: the agent {agent} has no parameter {key!r}, so it only becomes an environment variable"
            )
            remedy = f"its parameters are {', '.join(known)}"
            yield Finding("warning", "parameter", name, key, text, nearest(key, known), remedy=remedy)
        elif key == FORMAT and (fault := format_fault(value)):
            text = f"alert {name}: {fault}; any other counts as {DEFAULT_FORMAT}"
            yield Finding("error", "parameter-value", name, key, text)
        elif key in PROXIES and (fault := proxy_fault(value)):
            yield Finding("error", "parameter-value", name, key, f"alert {name}: {fault}")
    is_complete = agent == "webhook" and not alert.findall(".//*[@id-ref]")
    if is_complete and (fault := webhook_fault(dict(given))):
        yield Finding("error", "parameter-value", name, ROUTING_KEY, f"alert {name}: {fault}")
