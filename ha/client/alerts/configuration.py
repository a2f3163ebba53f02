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
from ha.client.editing.definitions import given, require_unused, with_added
from ha.client.proposals import Proposal, Proposer, proposes
from ha.client.source.names import unknown_name
from ha.crm.model.alerts import read_alerts
from ha.lrm.model.alerts import SHIPPED_NAMES, SHIPPED_PATHS
from ha.masking import RECIPIENT, mask, mask_value
from ha.root import Root


class Alert(Struct, frozen=True):
    id: str
    agent: str
    """`mail`, `webhook`, or the path of another agent."""
    recipients: tuple[str, ...]
    """With masks for their secrets."""
    enabled: bool
    description: str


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
    return Alert(element.get("id", ""), SHIPPED_NAMES.get(path, path), recipients, is_enabled, description)


@proposes
def add(
    root: Root, name: str, agent: str, recipients: Sequence[str] = (), *, params: Mapping[str, str] | None = None,
    meta: Mapping[str, str] | None = None,
) -> Proposal:  # fmt: skip
    """Add an alert. `agent` is `mail`, `webhook`, or the absolute path of another agent."""
    proposer = Proposer(root)
    require_unused(proposer.before, name)
    unique = list(dict.fromkeys(recipients))
    keys = given(params=dict(params or {}), meta=dict(meta or {}))
    keys |= {agent: unique} if agent in SHIPPED_PATHS else {"path": agent, "recipients": unique}
    configuration = with_added(proposer.before, {"alerts": {name: keys}}, proposer.catalog)
    proposal = proposer.propose(configuration=configuration, check=True)
    obstacles = (f"{each.text}; {each.remedy}" for each in alert_obstacles(root, configuration, only=[name]))
    return replace(proposal, warnings=(*proposal.warnings, *obstacles))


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
