# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds what keeps configured alerts from being sent: a missing program or secret, or a node of an earlier release."""

from __future__ import annotations

import shutil
import time
from collections.abc import Collection, Iterator

from lxml.etree import _Element as Element

from ha.client.problems import Problem, distinct, warning
from ha.client.source.cib_choice import chosen_file
from ha.client.source.member_reports import member_reports
from ha.config.alert_parameters import BEFORE_FORMATS, DEFAULT_FORMAT, format_of
from ha.config.name_lists import listed
from ha.crm.model.alerts import AlertAgent, read_alerts, sample_call
from ha.lib.masking import MASK
from ha.lrm.model.alerts import SHIPPED_PATHS, stored_secrets
from ha.root import Root
from ha.runner import secrets
from ha.runner.places import agent_environment

MEMBERS_TIMEOUT_MS = 2_000


def alert_obstacles(
    root: Root, configuration: Element, only: Collection[str] = (), *, checks_secrets: bool = True
) -> Iterator[Problem]:
    """Yield each obstacle with its remedy, for all enabled alerts or `only` these. A CIB file has none."""
    section = configuration.find("alerts")
    if section is None or chosen_file() is not None:
        return
    agents = [each for each in read_alerts(section, int(time.time())) if not only or each.alert in only]
    yield from distinct(found for each in agents for found in _of_agent(root, each, checks_secrets))
    if names := listed(each.alert for each in agents if each.is_shipped):
        nodes = [each.get("uname", "") for each in configuration.iterfind("nodes/node") if each.get("type") != "remote"]
        reports = member_reports(root, nodes, MEMBERS_TIMEOUT_MS)
        if earlier := listed(name for name, each in reports.items() if each.gap == "earlier release"):
            text = f"alert {names}: nothing is sent while the DC runs a release before 0.3.0"
            yield warning("alert", ["release"], text, f"upgrade {earlier}")
        needs_upgrade = listed(name for name, each in reports.items() if each.release in BEFORE_FORMATS)
        if needs_upgrade and (names := listed(each.alert for each in agents if _needs_release_0_4(each))):
            text = f"alert {names}: a DC of a release before 0.4.0 ignores the format, and cannot read stored secrets"
            yield warning("alert", ["release", "format"], text, f"upgrade {needs_upgrade}")


def _needs_release_0_4(agent: AlertAgent) -> bool:
    has_format = agent.path == SHIPPED_PATHS["webhook"] and format_of(agent.parameters) != DEFAULT_FORMAT
    return agent.is_shipped and (has_format or bool(_secret_names(agent)))


def _secret_names(agent: AlertAgent) -> list[str]:
    return list(stored_secrets(agent.path, sample_call(agent).environment).values())


def _missing_secrets(root: Root, agent: AlertAgent) -> Iterator[str]:
    for name in _secret_names(agent):
        try:
            secrets.read(root, agent.alert, name)
        except secrets.SecretError as error:
            if not isinstance(error.__cause__, PermissionError):  # only root can tell
                yield name


def _of_agent(root: Root, agent: AlertAgent, checks_secrets: bool) -> Iterator[Problem]:
    node, name = root.node_name(), f"alert {agent.alert}"
    if agent.path == SHIPPED_PATHS["mail"]:
        if not shutil.which("sendmail", path={**agent_environment(root, node), **agent.parameters}["PATH"]):
            text = f"{name}: {node} has no sendmail, so it cannot send mail"
            remedy = "install a mail transport such as msmtp-mta or postfix on every node"
            yield warning("alert", [agent.alert, node], text, remedy)
    elif not agent.is_shipped and agent.path.startswith("/") and not shutil.which(agent.path):
        text = f"{name}: {agent.path} is not an executable file on {node}"
        yield warning("alert", [agent.alert, node], text, "install the agent on every node")
    for secret in _missing_secrets(root, agent) if checks_secrets else ():
        text = f"{name}: {node} lacks the stored secret {secret}, so it cannot send this alert"
        remedy = f"on a node that has it, run: cibsecret sync; or run: cibsecret set {agent.alert} {secret}"
        yield warning("alert", [agent.alert, node, secret], text, remedy)
    if MASK in (agent.recipient or ""):
        text = f"{name}: a recipient has the mask {MASK} in place of its secret"
        yield warning("alert", [agent.alert, "recipient"], text, "write the whole address")
