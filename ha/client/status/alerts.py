# SPDX-License-Identifier: GPL-2.0-or-later
"""Warns of each alert whose last delivery has failed, or whose settings allow none. Pure functions.

The shipped agents and `ha alert test` record their outcomes for all nodes. lrmd's account has those of other agents,
and of a shipped agent that could not run. A failure ends with a later success that is recorded, or on its own node.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator

from ha.client.problems import Problem, not_checked, warning
from ha.client.source.alert_deliveries import Delivery
from ha.client.status.model import Finding
from ha.client.status.observations import Observations
from ha.config.validation.alerts import alert_findings
from ha.crm.model.alerts import AlertAgent, read_alerts, sample_call
from ha.lib.masking import RECIPIENT, STORED, mask, mask_value
from ha.lrm.model.alerts import settings_of
from ha.pe.model.cluster import Cluster

UNCHECKED = not_checked(
    "deliveries-unknown", (), "the deliveries of alerts were not checked, because attrd has not answered"
)


def has_alerts(cluster: Cluster) -> bool:
    return cluster.document.root.find("configuration/alerts/alert") is not None


def delivery_findings(cluster: Cluster, observed: Observations) -> Iterator[Finding]:
    if observed.deliveries is None:
        yield UNCHECKED
    for section in cluster.document.root.iterfind("configuration/alerts"):
        agents = read_alerts(section, cluster.now)
        if not observed.is_cib_partial:  # a recipient may only be hidden
            yield from _mistakes(cluster, {each.alert for each in agents})
        for agent in agents:
            if failures := _failures(agent, cluster, observed):
                yield _warning(agent, max(failures, key=lambda each: each.at_ms))


def _mistakes(cluster: Cluster, enabled: Collection[str]) -> Iterator[Problem]:
    """Yield the settings with which no message can be delivered. No delivery that shows it may be due for long."""
    for configuration in cluster.document.root.iterfind("configuration"):
        for each in alert_findings(configuration):
            if each.severity == "error" and each.element in enabled:
                remedy = f"correct it with `ha config edit`, then run: ha alert test {each.element}"
                yield warning("alert-undeliverable", [each.element], mask(each.text), remedy)


def _failures(agent: AlertAgent, cluster: Cluster, observed: Observations) -> list[Delivery]:
    settings = settings_of(sample_call(agent))
    calls = {
        name: Delivery(name, observed.asked_at_ms - outcome.age_ms, outcome.error)
        for name, member in observed.reports.items()
        if member.report is not None and (not agent.is_shipped or cluster.node(name) is cluster.dc)
        for outcome in member.report.alerts
        if outcome.settings == settings
    }
    recorded = (observed.deliveries or {}).get(settings)
    if recorded is None:
        return [each for each in calls.values() if each.error]
    if not recorded.error:
        return [each for each in calls.values() if each.error and each.at_ms > recorded.at_ms]
    is_outdated = recorded.node in calls and calls[recorded.node].at_ms > recorded.at_ms
    return [each for each in (*calls.values(), *(() if is_outdated else [recorded])) if each.error]


def _warning(agent: AlertAgent, failure: Delivery) -> Problem:
    to = f" to {mask_value(RECIPIENT, agent.recipient)}" if agent.recipient and agent.recipient != STORED else ""
    text = f"{failure.node} cannot deliver alert {agent.alert}{to}: {mask(failure.error)}"
    remedy = f"correct the receiver or the alert, then run on {failure.node}: ha alert test {agent.alert}"
    return warning("alert-undeliverable", [agent.alert], text, remedy)
