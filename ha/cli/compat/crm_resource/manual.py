# SPDX-License-Identifier: GPL-2.0-or-later
"""--validate, --force-start, --force-check and their like: run an agent on this node, bypassing the cluster."""

from __future__ import annotations

import os

from msgspec.structs import replace

from ha.cli.compat.crm_resource.agent_run import COMPLETE, Outcome, execute, report_element, report_lines
from ha.cli.compat.crm_resource.agents import agent_path
from ha.cli.compat.crm_resource.digests import pair
from ha.cli.compat.crm_resource.session import CommandError, Session
from ha.cli.render.result import emit
from ha.client.exit_codes import Exit, words
from ha.client.source.durations import DurationError, parse_duration
from ha.crm.model import FEATURE_SET
from ha.lrm.model.classes import CallError, Surroundings, call, ocf_code
from ha.lrm.msg import Resource as Agent
from ha.pe.core.configuration.operations import find_operation, parameters
from ha.pe.model.cluster import Candidate, Resource
from ha.pe.view import running_nodes
from ha.runner.places import agent_environment
from ha.runner.secrets import SecretError, substitute

DEFAULT_TIMEOUT_S = 20.0
OPERATIONS = {
    "validate": "validate-all", "force_start": "start", "force_stop": "stop", "force_check": "monitor",
    "force_promote": "promote", "force_demote": "demote",
}  # fmt: skip
ACTIVATES = ("start", "promote")


def run(session: Session) -> int:
    """Run the agent of --resource, or the one that --class, --provider and --agent name. Returns its exit code."""
    options = session.options
    operation = OPERATIONS[options.order]
    overrides = dict(map(pair, options.overrides))
    given = dict(map(pair, options.option)) | overrides | _check_level(session)
    resource = _primitive(session, operation) if options.resource else None
    agent = _named_agent(session) if resource is None else _agent_of(resource)
    if operation == "validate-all" and agent.agent_class != "ocf":
        hint = "; stonith_admin --validate does it for fence devices" if agent.agent_class == "stonith" else ""
        raise CommandError(
            Exit.UNIMPLEMENTED, f"agents of class {agent.agent_class} cannot validate: only ocf can{hint}"
        )
    outcome = _call(session, resource, agent, operation, given)
    action = options.order.replace("_", "-")
    lines = [] if options.quiet else report_lines(action, options.resource, agent, outcome)
    element = report_element(action, options.resource, agent, overrides, outcome)
    errors = [f"Error performing operation: {words(outcome.code)}"] if outcome.code else []
    return emit(options, options.request, lines, [element], code=outcome.code, errors=errors)


def _check_level(session: Session) -> dict[str, str]:
    level = session.options.validate or session.options.force_check
    if level and not (level.isascii() and level.isdecimal()):
        raise CommandError(Exit.USAGE, f"invalid check level {level!r}: expected a number such as 0, 10 or 20")
    return {"OCF_CHECK_LEVEL": level} if level else {}


def _primitive(session: Session, operation: str) -> Resource:
    """Return the primitive that --resource names or clones. Refuse to start or promote one that is running already."""
    resource, name = session.resource(), session.options.resource
    if operation in ACTIVATES and not session.options.force and (here := running_nodes(resource)):
        raise CommandError(
            Exit.UNSAFE,
            f"the cluster runs {name} on {', '.join(here)}: starting it here could run it twice. Stop it first "
            f"(crm_resource -r {name} --meta --set-parameter target-role --parameter-value Stopped), or add --force",
        )
    if resource.is_clone and resource.children:
        resource = resource.children[0]
    if not resource.is_primitive:
        raise CommandError(Exit.UNIMPLEMENTED, f"{name} has no agent of its own: name one of its primitives")
    return resource


def _agent_of(resource: Resource) -> Agent:
    return Agent(
        id=resource.id if resource.unique else str(resource.xml.get("id")),
        agent_class=str(resource.xml.get("class")),
        agent_type=str(resource.xml.get("type")),
        provider=resource.xml.get("provider") or "",
    )


def _named_agent(session: Session) -> Agent:
    options = session.options
    if not options.agent_class or not options.agent:
        raise CommandError(
            Exit.USAGE, "name the resource with --resource, or an agent with --class, --provider, --agent"
        )
    return Agent(id="test", agent_class=options.agent_class, agent_type=options.agent, provider=options.provider)


def _call(session: Session, resource: Resource | None, agent: Agent, operation: str, given: dict[str, str]) -> Outcome:
    """Run the operation with the configured parameters, overridden by those `given`.

    OCF_* variables that the caller exported reach the agent too, where nothing else sets them.
    """
    missing = Exit.USAGE if resource is None else Exit.NOT_INSTALLED
    path = agent_path(session, agent.agent_class, agent.provider, agent.agent_type, code=missing)
    node = session.root.node_name()
    timeout_s = _timeout_s(session, resource, operation)
    meta = {"timeout": str(int(timeout_s * 1000)), "interval": "0", "name": operation, "on_node": node,
            "crm_feature_set": FEATURE_SET}  # fmt: skip
    if resource is not None:
        known = session.cluster.node(node)
        given = parameters(resource, None if known is None else Candidate(known, 0)) | given
        meta = resource.meta | meta
    around = Surroundings(agent_environment(session.root, node))
    try:
        made = call(agent, operation, substitute(session.root, agent.id, given), meta, around)
    except (CallError, SecretError) as error:
        raise CommandError(Exit.NOT_CONFIGURED, str(error)) from error
    exported = {name: value for name, value in os.environ.items() if name.startswith("OCF_")}
    environment = {**exported, **made.environment, **_debug_variables(session.options.verbose)}
    outcome = execute([str(path), *made.arguments], environment, timeout_s)
    if outcome.execution != COMPLETE:
        return outcome
    return replace(outcome, code=ocf_code(agent.agent_class, operation, outcome.code, outcome.stdout + outcome.stderr))


def _debug_variables(verbosity: int) -> dict[str, str]:
    """Return the variables that make an agent log debug messages (-V) or also trace its commands (-VV)."""
    if verbosity > 1:
        return {"HA_debug": "1", "OCF_TRACE_RA": "1", "OCF_TRACE_FILE": "/dev/stderr"}
    return {"HA_debug": "1"} if verbosity else {}


def _timeout_s(session: Session, resource: Resource | None, operation: str) -> float:
    """Return --timeout, else the configured timeout, else the default."""
    config = None if resource is None else find_operation(resource, operation, 0)
    given = session.options.timeout or (config.get("timeout") if config is not None else None)
    if given is None:
        return DEFAULT_TIMEOUT_S
    with CommandError.wrapping(DurationError, Exit.INVALID_PARAMETER, f"--timeout {given!r}: "):
        return parse_duration(given)
