# SPDX-License-Identifier: GPL-2.0-or-later
"""List, add and delete alerts. Functions that return a Proposal change nothing: see `ha.client.proposals`.

All functions raise ClientError.
"""

from __future__ import annotations

import time
from collections.abc import Iterable, Mapping, Sequence

from lxml.etree import _Element as Element
from msgspec import Struct
from msgspec.structs import replace

from ha.client import changes
from ha.client.check.alerts import alert_obstacles
from ha.client.editing import references
from ha.client.editing.definitions import require_unused, with_added
from ha.client.editing.given_values import given
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.proposals import Proposal, Proposer, proposes
from ha.client.source.names import unknown_name
from ha.config.alert_addresses import address_fault
from ha.config.alert_parameters import DEFAULT_FORMAT, FORMAT, webhook_fault
from ha.crm.model.alerts import read_alerts
from ha.lib.masking import RECIPIENT, STORED, is_secret_name, mask, mask_value
from ha.lrm.model.alerts import SHIPPED_NAMES, SHIPPED_PATHS, STORED_WEBHOOK
from ha.root import Root


class Alert(Struct, frozen=True):
    id: str
    agent: str
    """`mail`, `webhook`, or the path of another agent."""
    recipients: tuple[str, ...]
    """With masks for their secrets."""
    enabled: bool
    description: str
    format: str = ""
    """Only a webhook has one."""


def configured(root: Root) -> list[Alert]:
    """Return all alerts, whichever tool has made them."""
    section = changes.current_cib(root).find("configuration/alerts")
    if section is None:
        return []
    enabled = {each.alert for each in read_alerts(section, int(time.time()))}
    return [_alert(each, each.get("id") in enabled) for each in section.iterfind("alert")]


def _alert(element: Element, is_enabled: bool) -> Alert:
    path, description = element.get("path", ""), mask(element.get("description", ""))
    recipients = tuple(mask_value(RECIPIENT, each.get("value", "")) for each in element.iterfind("recipient"))
    agent, pair = SHIPPED_NAMES.get(path, path), element.find(f"instance_attributes/nvpair[@name='{FORMAT}']")
    form = "" if agent != "webhook" else DEFAULT_FORMAT if pair is None else mask(pair.get("value", ""))
    return Alert(element.get("id", ""), agent, recipients, is_enabled, description, form)


@proposes
def add(
    root: Root, name: str, agent: str, recipients: Sequence[str] = (), *, params: Mapping[str, str] | None = None,
    meta: Mapping[str, str] | None = None, format: str = "", has_new_secrets: bool = False,
) -> Proposal:  # fmt: skip
    """Add an alert. `agent` is `mail`, `webhook`, or the absolute path of another agent.

    A webhook or a parameter that is `lrm://` is a stored secret. With `has_new_secrets`, the caller will store those.
    """
    proposer = Proposer(root)
    require_unused(proposer.before, name)
    unique = list(dict.fromkeys(recipients))
    keys = given(params=dict(params or {}), meta=dict(meta or {}), format=format)
    keys |= {agent: unique} if agent in SHIPPED_PATHS else {"path": agent, "recipients": unique}
    configuration = with_added(proposer.before, {"alerts": {name: keys}}, proposer.catalog)
    if fault := webhook_fault({**(params or {}), FORMAT: format}):  # a format among `params` only gets a warning
        raise ClientError(Exit.CONFIGURATION, f"alert {name}: {fault}")
    proposal = proposer.propose(configuration=configuration, check=True)
    found = alert_obstacles(root, configuration, only=[name], checks_secrets=not has_new_secrets)
    obstacles = (f"{each.text}; {each.remedy}" for each in found)
    return replace(proposal, warnings=(*proposal.warnings, *obstacles))


def split_secrets(
    agent: str, recipients: Sequence[str], params: Mapping[str, str]
) -> tuple[list[str], dict[str, str], dict[str, str]]:
    """Return the recipients and parameters with `lrm://` for their secrets, and the secrets by name."""
    secrets = {key: value for key, value in params.items() if is_secret_name(key) or mask_value(key, value) != value}
    public = {key: STORED if key in secrets else value for key, value in params.items()}
    if agent == "webhook":
        if len(set(recipients)) > 1:
            raise ClientError(Exit.USAGE, "an alert can have only one stored webhook", "add a second alert")
        if fault := address_fault(agent, recipients[0]):
            raise ClientError(Exit.CONFIGURATION, fault)
        secrets[STORED_WEBHOOK], recipients = recipients[0], [STORED]
    if not secrets:
        raise ClientError(Exit.USAGE, "the alert has no webhook, password or key that could be stored")
    return list(recipients), public, {key: value for key, value in secrets.items() if value != STORED}


@proposes
def delete(root: Root, names: Sequence[str]) -> Proposal:
    """Delete alerts with their recipients."""
    proposer = Proposer(root)
    require_alerts(proposer.before, names)
    configuration = proposer.configuration()
    references.delete_with_references(configuration, "alerts", names)
    return proposer.propose(configuration=configuration)


def require_alerts(cib: Element, names: Iterable[str]) -> None:
    """Raise ClientError (105) unless each name is that of an alert."""
    known = [each.get("id", "") for each in cib.iterfind("configuration/alerts/alert")]
    for name in names:
        if name not in known:
            raise unknown_name("alert", mask_value(RECIPIENT, name), known)
