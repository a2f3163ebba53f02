# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs alert agents on this node with a sample, as the user and with the environment that lrmd gives them."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterator, Sequence

from msgspec import Struct

from ha.client import changes
from ha.client.alerts.configuration import require_alerts
from ha.client.alerts.courier import ATTRD_TIMEOUT_MS
from ha.client.errors import ClientError, caused_by
from ha.client.exit_codes import Exit
from ha.client.source import alert_deliveries
from ha.crm.model.alerts import AlertAgent, AlertEvent, call_of, node_event, read_alerts
from ha.lib.masking import RECIPIENT, mask_value
from ha.lrm.io.alerts import alert_job, output_secrets
from ha.lrm.io.results import agent_result
from ha.lrm.model.alert_calls import agent_request, failure_of
from ha.rmd.io.directories import cluster_owner
from ha.root import Root
from ha.runner import process
from ha.runner.model import End, Job
from ha.runner.places import agent_environment
from ha.runner.secrets import SecretError


class Sample(Struct, frozen=True):
    """The outcome for one recipient."""

    alert: str
    recipient: str
    """With a mask for its secret."""
    sent: bool
    error: str = ""


def send_samples(
    root: Root, names: Sequence[str] = (), *, dry_run: bool = False, run_job: Callable[[Job], End] = process.call
) -> Iterator[Sample]:
    """Send a sample to each recipient of these alerts, or of all enabled ones. Raises ClientError.

    An agent that is not shipped gets the event that this node is a member. The calling process acts as the agent's
    runner, so it must have no other children.
    """
    cib = changes.current_cib(root)
    require_alerts(cib, names)
    enabled = [each for part in cib.iterfind("configuration/alerts") for each in read_alerts(part, int(time.time()))]
    for name in names:
        if all(each.alert != name for each in enabled):
            raise ClientError(Exit.CONFIGURATION, f"alert {name} is disabled by its meta attribute `enabled`")
    if not enabled:
        raise ClientError(Exit.NO_SUCH_OBJECT, "there is no enabled alert", "to add one, see: ha alert add --help")
    if not (dry_run or root.prefix or os.geteuid() == 0):
        raise ClientError(Exit.NO_PRIVILEGE, "only root can run an alert agent as the cluster's user")
    node = root.node_name()
    ids = {each.get("uname", "").lower(): each.get("id", "") for each in cib.iterfind("configuration/nodes/node")}
    for agent in (each for each in enabled if not names or each.alert in names):
        now_ms = time.time_ns() // 1_000_000
        member = node_event(node, ids.get(node, ""), "member", now_ms)
        event = AlertEvent("test", now_ms, {}) if agent.is_shipped else member
        error = "" if dry_run else _run(root, agent, event, run_job)
        yield Sample(agent.alert, mask_value(RECIPIENT, agent.recipient or ""), not (dry_run or error), error)


def _run(root: Root, agent: AlertAgent, event: AlertEvent, run_job: Callable[[Job], End]) -> str:
    """Run the agent, record the outcome for the status, and return why it failed, or ""."""
    call, node, address = call_of(agent, event, 0), root.node_name(), ""
    request = agent_request(call, "sample", call.timeout_ms)
    try:
        job = alert_job(root, request, agent_environment(root, node), cluster_owner(root), "ha alert test")
    except SecretError as missing:
        error = str(missing)
    else:
        error = failure_of(agent_result("ocf", "alert", run_job(job), output_secrets(job)))
        address = alert_deliveries.address_digest(job.environment)
    if changes.is_live():
        delivery = alert_deliveries.Delivery(node, time.time_ns() // 1_000_000, error, address=address)
        try:
            alert_deliveries.store(root, request.settings, delivery, ATTRD_TIMEOUT_MS)
        except ClientError as failure:
            raise caused_by([failure], f"cannot record the outcome of the sample: {failure}") from failure
    return error
