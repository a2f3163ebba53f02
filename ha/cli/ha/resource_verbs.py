# SPDX-License-Identifier: GPL-2.0-or-later
"""The verbs of `ha resource` that create, show, change, start, stop, move and delete a resource."""

from __future__ import annotations

import click

from ha.cib.language.node_names import node_key
from ha.cli.ha.changing import (
    carry_out,
    deleted,
    show_actions,
    show_or_refuse,
    show_plan,
    show_result,
    waiting,
    warn_of_idle_timeout,
)
from ha.cli.ha.conventions import Mode, changed_values, changing_verb, examples, key_values, reading_verb
from ha.cli.ha.resource_list import print_resources
from ha.cli.render import terminal
from ha.cli.render.change_fields import record_plan
from ha.cli.render.plan import MAX_LISTED
from ha.cli.render.terminal import Styled
from ha.client import resources
from ha.client.process.signals import unwound_by_signals
from ha.client.proposals import Proposer
from ha.client.trial import abandoning
from ha.config.form.export import with_listed_groups
from ha.config.form.writing import to_yaml
from ha.root import Root

_OP_FORM = "ACTION.KEY=VALUE"

_name = click.argument("name")
_names = click.argument("names", metavar="NAME...", nargs=-1, required=True)
_words = click.argument("words", metavar="[KEY=VALUE]...", nargs=-1)
_node = click.argument("node", required=False)
_despite_check = click.option("--yes", "-y", is_flag=True, help="Do not ask if a new check does not pass.")
_meta = click.option("--meta", metavar="KEY=VALUE", multiple=True, help="Set a meta attribute. May be repeated.")
_op = click.option(
    "--op",
    "operations",
    metavar=_OP_FORM,
    multiple=True,
    help="Set a key of an operation, such as stop.timeout=2min. May be repeated. monitor:ROLE or monitor:INTERVAL "
    "selects one of several monitors.",
)
_for = click.option("--for", "lifetime", metavar="TIME", help="End by itself after this time, such as 30min or 2h.")


@click.command(
    epilog=examples(
        "ha resource create vip IPaddr2 ip=192.0.2.100 cidr_netmask=24 --group web",
        "ha resource create nginx systemd:nginx --group web --monitor 5s",
        "ha resource create db systemd:postgresql --op stop.timeout=2min --stopped",
    )
)
@_name
@click.argument("agent")
@_words
@click.option("--group", metavar="GROUP", help="Append it to this group, which is created if needed.")
@click.option("--clone", is_flag=True, help="Run an instance on every node.")
@click.option("--promotable", is_flag=True, help="Like --clone, with one instance promoted.")
@click.option("--monitor", metavar="TIME", help="The monitor's interval (default: as the agent advises).")
@_op
@click.option("--stopped", is_flag=True, help="Do not start it. Until it is started, its failures fence no node.")
@_meta
@_despite_check
@changing_verb
def create(
    name: str,
    agent: str,
    words: tuple[str, ...],
    group: str | None,
    clone: bool,
    promotable: bool,
    monitor: str | None,
    operations: tuple[str, ...],
    stopped: bool,
    meta: tuple[str, ...],
    yes: bool,
    mode: Mode,
    root: Root,
) -> None:
    """Create a resource and start it.

    `ha agent list` shows the agents, and `ha agent describe AGENT` their parameters. With --clone or --promotable,
    --meta also takes the clone's options, such as clone-max.
    """
    proposal = resources.create(
        root,
        name,
        agent,
        key_values(words),
        group=group,
        clone=clone,
        promotable=promotable,
        monitor=monitor,
        meta=key_values(meta),
        operations=key_values(operations, _OP_FORM),
        stopped=stopped,
    )
    done = f"created {name}" + (f" in group {group}" if group else "")
    done += f", stopped. To test it, run: ha resource try {name}" if stopped else ""
    carry_out(root, proposal, mode, done, approved=yes)


@click.command(epilog=examples("ha resource show vip"))
@_name
@reading_verb
def show(name: str, as_json: bool, root: Root) -> None:
    """Show a resource's definition, state, constraints and failures."""
    details = resources.details(root, name)
    if as_json:
        terminal.print_json(details)
        return
    for line in to_yaml(with_listed_groups(dict(details.definition))).splitlines():
        terminal.line(line.lstrip(), indent=len(line) - len(line.lstrip()))
    terminal.line()
    print_resources(details.resources)
    if details.constraints:
        terminal.line()
        terminal.table(("CONSTRAINT", "MEANING"), ((each.id, each.text) for each in details.constraints))
    if details.failures:
        terminal.line()
        _failures(details.failures)


def _failures(found: list[resources.FailedOperation]) -> None:
    rows = ((f"{each.operation} of {each.resource}", each.node, Styled(each.reason, "bad")) for each in found)
    terminal.table(("FAILED OPERATION", "NODE", "REASON"), rows)


@click.command(
    name="set",
    epilog=examples(
        "ha resource set vip ip=192.0.2.101",
        "ha resource set web --meta migration-threshold=3",
        "ha resource set vip --unset nic",
        "ha resource set db --monitor 5s --op stop.timeout=2min",
    ),
)
@_name
@_words
@_meta
@click.option("--monitor", metavar="TIME", help="Set the monitor's interval.")
@_op
@click.option("--unset", metavar="KEY", multiple=True, help="Remove a parameter.")
@click.option("--unset-meta", metavar="KEY", multiple=True, help="Remove a meta attribute.")
@click.option("--unset-op", metavar="ACTION[.KEY]", multiple=True, help="Remove an operation, or one of its keys.")
@_despite_check
@changing_verb
def set_values(
    name: str,
    words: tuple[str, ...],
    meta: tuple[str, ...],
    unset: tuple[str, ...],
    unset_meta: tuple[str, ...],
    monitor: str | None,
    operations: tuple[str, ...],
    unset_op: tuple[str, ...],
    yes: bool,
    mode: Mode,
    root: Root,
) -> None:
    """Change parameters, meta attributes or operations.

    A changed parameter usually restarts the resource; --dry-run shows whether it does. A new or changed check is tried
    first, also in a dry run. Without --monitor, a new check shortens a monitor interval that the agent has advised.
    """
    parameters = changed_values(words, unset, "--unset")
    attributes = changed_values(meta, unset_meta, "--unset-meta")
    settings = changed_values(operations, unset_op, "--unset-op", _OP_FORM)
    changed = [*parameters, *attributes, *(["monitor"] if monitor else []), *settings]
    if not changed:
        raise click.UsageError("give KEY=VALUE, --meta, --monitor, --op, --unset, --unset-meta or --unset-op")
    proposal = resources.set_values(root, name, parameters, attributes, operations=settings, monitor=monitor)
    done = f"changed {', '.join(changed)} of {name}"
    carry_out(root, proposal, mode, done, unchanged="nothing to change", approved=yes)


@click.command(epilog=examples("ha resource start web"))
@_names
@changing_verb
def start(names: tuple[str, ...], mode: Mode, root: Root) -> None:
    """Start resources that are stopped or were created with --stopped."""
    named = ", ".join(names)
    carry_out(root, resources.start(root, names), mode, f"enabled {named}", unchanged=f"already enabled: {named}")


@click.command(epilog=examples("ha resource stop web", "ha resource stop db --dry-run"))
@_names
@changing_verb
def stop(names: tuple[str, ...], mode: Mode, root: Root) -> None:
    """Stop resources, and keep them stopped.

    Resources that depend on them stop too.
    """
    named = ", ".join(names)
    carry_out(root, resources.stop(root, names), mode, f"disabled {named}", unchanged=f"already disabled: {named}")


@click.command(epilog=examples("ha resource restart nginx", "ha resource restart db n2"))
@_name
@_node
@changing_verb
def restart(name: str, node: str | None, mode: Mode, root: Root) -> None:
    """Stop a resource and start it again.

    Resources that depend on it restart too. With NODE, only a clone's instance there is restarted. The cluster
    finishes the restart even if this command is interrupted.
    """
    if mode.dry_run:
        proposer = Proposer(root)
        wanted = resources.prepare_restart(proposer, name, node)
        plan = resources.propose_restart(proposer, wanted).plan
        record_plan(plan)
        show_actions(plan)
        show_or_refuse(resources.assess_restart(proposer, wanted), force=mode.force, dry_run=True)
        return
    with terminal.progress(f"restarting {name}"):
        surprises = resources.restart(root, name, node, wait=mode.wait, timeout_s=mode.timeout_s, force=mode.force)
    terminal.line(f"restarted {name}" if mode.wait else f"the cluster is restarting {name}")
    terminal.warn(*surprises)


@click.command(epilog=examples("ha resource move web n2", "ha resource move web --for 1h"))
@_name
@_node
@_for
@click.option("--pin", is_flag=True, help="Keep the constraint until `ha resource clear`.")
@changing_verb
def move(name: str, node: str | None, lifetime: str | None, pin: bool, mode: Mode, root: Root) -> None:
    """Move a resource to NODE, or away from its node.

    A constraint prefers NODE, or bans the present node. It is removed afterwards, unless the resource would then move
    back. With --pin, --for or --no-wait it stays. Of a promotable resource, the promoted role moves.
    """
    proposal = resources.move(root, name, node, lifetime=lifetime, pin=pin)
    is_temporary = proposal.move is not None and mode.wait
    if is_temporary:
        done = f"moving {name} to {node_key(node)}" if node else f"moving {name} away from its node"
    else:
        what = f"{name} now prefers {node_key(node)}" if node else f"{name} is now banned from its node"
        done = f"{what}, {_until(name, lifetime)}"
    with unwound_by_signals():
        carry_out(root, proposal, mode, done)
    if is_temporary and mode.dry_run:
        terminal.line(f"Then the constraint would be removed, unless {name} would move back without it.")


@click.command(epilog=examples("ha resource ban web n1", "ha resource ban db n1 --promoted --for 30min"))
@_name
@_node
@_for
@click.option("--promoted", is_flag=True, help="Ban only the promoted role.")
@changing_verb
def ban(name: str, node: str | None, lifetime: str | None, promoted: bool, mode: Mode, root: Root) -> None:
    """Keep a resource off NODE, or off its present node.

    The ban holds until `ha resource clear`, even if the other nodes fail later.
    """
    proposal = resources.ban(root, name, node, lifetime=lifetime, promoted=promoted)
    where = node_key(node) if node else "its node"
    carry_out(root, proposal, mode, f"{name} is now banned from {where}, {_until(name, lifetime)}")


def _until(name: str, lifetime: str | None) -> str:
    return f"for {lifetime}" if lifetime else f"until: ha resource clear {name}"


@click.command(epilog=examples("ha resource clear web"))
@_name
@_node
@changing_verb
def clear(name: str, node: str | None, mode: Mode, root: Root) -> None:
    """Remove the moves and bans of a resource and its members.

    With NODE, remove only those for that node. Unless it has a resource-stickiness, the resource may move back.
    """
    proposal = resources.clear(root, name, node)
    removed = ", ".join(each.name for each in proposal.plan.deletions)
    unchanged = f"{name} has no move or ban" + (f" for {node}" if node else "")
    carry_out(root, proposal, mode, f"removed {removed}", unchanged=unchanged)


@click.command(epilog=examples("ha resource cleanup web", "ha resource cleanup --node n1"))
@click.argument("name", required=False)
@click.option("--node", metavar="NODE", help="Forget only the failures on this node.")
@changing_verb
def cleanup(name: str | None, node: str | None, mode: Mode, root: Root) -> None:
    """Forget failures, so that the cluster tries again.

    This covers the whole group or clone of NAME, or without NAME all resources. Fix the cause first.
    """
    what = (name or "all resources") + (f" on {node_key(node)}" if node else "")
    if mode.dry_run:
        found = resources.failed_operations(root, name, node)
        terminal.line(f"The fail counts of {what} would be reset, and failed resources probed and started again.")
        if found:
            _failures(found[:MAX_LISTED])
        terminal.line(f"Failures that would be forgotten: {len(found)}")
        return
    warn_of_idle_timeout(mode)
    with waiting() as on_progress:
        result = resources.cleanup(root, name, node, wait=mode.wait, timeout_s=mode.timeout_s, on_progress=on_progress)
    terminal.line(f"cleaned up {what}")
    show_result(result, has_waited=mode.wait)


@click.command(epilog=examples("ha resource delete nginx", "ha resource delete web --dry-run"))
@_names
@click.option("--abandon", is_flag=True, help="For a blocked resource of which nothing runs: do not stop it.")
@changing_verb
def delete(names: tuple[str, ...], abandon: bool, mode: Mode, root: Root) -> None:
    """Stop resources and delete them.

    Their constraints and all other references to them are deleted too. A group is deleted with its members.
    """
    if abandon and mode.dry_run:
        show_plan(abandoning.propose(root, names))
        terminal.line(f"Then {', '.join(names)} would be forgotten on all nodes, and deleted without a stop.")
        return
    if abandon:
        with waiting():
            abandoning.abandon(root, names, timeout_s=mode.timeout_s)
    proposal = resources.delete(root, names)
    carry_out(root, proposal, mode, deleted(proposal))
