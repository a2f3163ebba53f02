# SPDX-License-Identifier: GPL-2.0-or-later
"""The form for a new alert by mail or webhook, and its plan. All functions raise ClientError."""

from __future__ import annotations

from lxml.etree import _Element as Element

from ha.client import changes
from ha.client.alerts import configuration
from ha.client.proposals import Proposal
from ha.config.alert_addresses import address_fault
from ha.config.alert_parameters import DEFAULT_FORMAT, FORMAT, FORMATS, ROUTING_KEY, webhook_fault
from ha.mgmtd.forms.entries import at_their_fields, checked, require_new_name
from ha.mgmtd.forms.model import Entries, FieldError, FormField, FormSection, WebForm
from ha.root import Root

_RECIPIENT = (
    FormField("name", "Name", type="name", required=True),
    FormField("mail", "Mail address", "Every node needs sendmail"),
    FormField("webhook", "Webhook's URL", "Instead of a mail address", type="password"),
)
_OF_WEBHOOK = (
    FormField(FORMAT, "Format", "What the receiver expects", type="select", default=DEFAULT_FORMAT, choices=FORMATS),
    FormField(
        ROUTING_KEY,
        "Routing key",
        "The integration key, for the format pagerduty",
        type="password",
        fold="PagerDuty",
    ),
)
_ABOUT = "The cluster sends one message when something needs attention, and one when it is over."


def new(_root: Root, _cib: Element) -> WebForm:
    """Return the form."""
    sections = [FormSection("Alert", list(_RECIPIENT), columns=3), FormSection("Webhook", list(_OF_WEBHOOK))]
    return WebForm("New alert", sections, _ABOUT)


def create(root: Root, _kind: str, values: Entries) -> Proposal:
    """Plan a new alert."""
    cib = changes.current_cib(root)
    entries = checked(new(root, cib), values)
    require_new_name(cib, "name", entries["name"])
    agent = "webhook" if "webhook" in entries else "mail"
    if mistakes := _mistakes(agent, entries):
        raise FieldError(mistakes)
    params = {ROUTING_KEY: entries[ROUTING_KEY]} if ROUTING_KEY in entries else {}
    with at_their_fields(lambda _finding: ""):
        return configuration.add(
            root, entries["name"], agent, [entries[agent]], params=params, format=entries.get(FORMAT, "")
        )


def _mistakes(agent: str, entries: Entries) -> dict[str, str]:
    if ("mail" in entries) == ("webhook" in entries):
        return dict.fromkeys(("mail", "webhook"), "give either a mail address or a webhook's URL")
    found = {each.key: "only a webhook has this" for each in _OF_WEBHOOK if agent == "mail" and each.key in entries}
    if fault := address_fault(agent, entries[agent]):
        found[agent] = fault
    elif agent == "webhook" and (fault := webhook_fault(entries)):
        found[ROUTING_KEY] = fault
    return found
