# SPDX-License-Identifier: GPL-2.0-or-later
"""The verbs of `ha node` that list, add and delete nodes, and set their attributes."""

from __future__ import annotations

from typing import Any

import click

from ha.cib.language.node_names import node_key
from ha.cli.ha.changing import carry_out
from ha.cli.ha.command_line import UsageError
from ha.cli.ha.conventions import (
    Mode,
    changed_values,
    changing_verb,
    examples,
    is_given,
    output_option,
    reading_verb,
    warn_if_given,
    warn_of_change_options,
)
from ha.cli.ha.remote_node import add_remote_node, delete_remote_node
from ha.cli.render import terminal
from ha.cli.render.terminal import Styled
from ha.client import nodes, remote_nodes
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.names import unknown_name
from ha.crm.msg import MAX_VOTES
from ha.root import Root

_AGREEMENT = "for a cluster node: the command returns when the members have agreed"

_names = click.argument("names", metavar="NAME...", nargs=-1, required=True)


@click.command(name="list", epilog=examples("ha node list"))
@reading_verb
def list_nodes(root: Root, as_json: bool) -> None:
    """List the nodes and their votes.

    Every cluster node counts for quorum, whether it is a member now or not. Remote and guest nodes have no vote; `ha
    status` lists them.
    """
    found = nodes.node_list(root)
    if as_json:
        terminal.print_json(found)
        return
    states = {True: Styled("member", "good"), False: Styled("away", "bad")}
    votes = ["1 vote" if each.votes == 1 else f"{each.votes} votes" for each in found.nodes]
    rows = [(each.name, text, states[each.member]) for each, text in zip(found.nodes, votes, strict=True)]
    if found.cluster_layer == "corosync":
        terminal.table((), ((*row, f"id {each.node_id}") for row, each in zip(rows, found.nodes, strict=True)))
        source = "as in corosync's node list"
    else:
        terminal.table((), rows)
        source = f"node list {found.revision}, agreed while the cluster ran" if found.revision else "as in ha.cf"
    terminal.line(f"{source}; ", "with quorum" if found.quorum else Styled("WITHOUT quorum", "bad"))


@click.command(epilog=examples("ha node attribute", "ha node attribute n1 rack=a", "ha node attribute n1 --unset rack"))
@click.argument("name", metavar="[NODE]", required=False)
@click.argument("words", metavar="[KEY=VALUE]...", nargs=-1)
@click.option("--unset", metavar="KEY", multiple=True, help="Remove this attribute.")
@click.option("--transient", is_flag=True, help="Keep the values only until the node leaves the cluster.")
@output_option
@changing_verb
def attribute(
    name: str | None,
    words: tuple[str, ...],
    unset: tuple[str, ...],
    transient: bool,
    as_json: bool,
    mode: Mode,
    root: Root,
) -> None:
    """Show or set node attributes.

    Without KEY=VALUE, show the attributes of NODE or of all nodes. With a bare KEY, show that attribute.
    """
    if unset or any("=" in word for word in (name or "", *words)):
        if name is None or "=" in name:
            raise click.UsageError("name the node first, as in: ha node attribute n1 rack=a")
        values = changed_values(words, unset, "--unset")
        if not words:
            warn_if_given("--transient", because="with --unset, which removes the permanent value too")
        proposal = nodes.set_attributes(root, name, values, transient=transient)
        carry_out(
            root, proposal, mode, f"changed {', '.join(values)} of {node_key(name)}", unchanged="nothing to change"
        )
        return
    warn_if_given("--transient", because="without KEY=VALUE")
    warn_of_change_options("without KEY=VALUE or --unset")
    found = nodes.attributes(root, name)
    for key in words:
        if all(each.name != key for each in found):
            raise unknown_name("attribute", key, (each.name for each in found))
    found = [each for each in found if not words or each.name in words]
    rows = ((each.node, each.name, each.value, "transient" if each.transient else "permanent") for each in found)
    if_empty = "no attributes are set"
    terminal.listing(as_json, "attributes", found, ("NODE", "ATTRIBUTE", "VALUE", "LIFETIME"), rows, if_empty)


@click.command(epilog=examples("ha node add n4", "ha node add --remote r1 --address 192.0.2.11"))
@_names
@click.option(
    "--votes",
    type=click.IntRange(0, MAX_VOTES),
    default=1,
    show_default=True,
    help="Its weight in the quorum, as ha.cf's node_weight.",
)
@click.option("--remote", is_flag=True, help="Add a remote node: a host that runs only pacemaker-remoted.")
@click.option("--address", metavar="HOST", help="The remote node's host name or IP address (default: NAME).")
@click.option("--port", type=click.IntRange(1, 65535), help="The port of its pacemaker-remoted (default: 3121).")
@click.option("--reconnect-interval", metavar="TIME", help="After a loss, try to connect again at this interval.")
@click.option("--monitor", metavar="TIME", help="How often its connection is checked (default: 60s).")
@changing_verb
def add(names: tuple[str, ...], votes: int, remote: bool, mode: Mode, root: Root, **connection: Any) -> None:
    """Add a remote node, or only a cluster node's vote; to add a machine, use `ha cluster add-node`.

    That command also sets the machine up, starts it and tests it. This one is a step of the way without ssh.

    A cluster node counts for quorum at once, even before it is started. It needs the cluster's authkeys, and an ha.cf
    with the line `autojoin any`: `ha cluster join --new` writes both. The command returns when the members have agreed,
    also with --no-wait. On corosync, nodes are added in corosync.conf instead.

    A remote node runs resources and has no vote. It is added only if its pacemaker-remoted accepts this node's
    /etc/pacemaker/authkey. If that key is missing, the command creates it, and shows where to copy it. With
    --force, the node is added without that test.
    """
    _check_options(names, remote, connection | {"force": mode.force or None})
    if remote:
        for name in names:
            add_remote_node(root, name, mode, force=mode.force, **connection)
        return
    warn_if_given("--no-wait", "--timeout", because=_AGREEMENT)
    for name in map(node_key, names):
        if mode.dry_run:
            nodes.check_addition(root, name)
            others = sum(each.votes for each in nodes.node_list(root).nodes if each.name != name)
            terminal.line(f"{name} would be a node of the cluster, with {votes} of {others + votes} votes")
            continue
        remark = nodes.add(root, name, votes)
        terminal.line(f"{name} is a node of the cluster ({remark})")
        terminal.warn(
            f"this has added only a vote: until {name} runs, the cluster may survive fewer failures. "
            f"To set up a machine instead, run `ha node delete {name}`, and then: ha cluster add-node {name}=ADDRESS"
        )


def _check_options(names: tuple[str, ...], remote: bool, remote_options: dict[str, Any]) -> None:
    given = [name.replace("_", "-") for name, value in remote_options.items() if value is not None]
    if given and not remote:
        raise click.UsageError(f"--{given[0]} needs --remote")
    if remote and is_given("--votes"):
        raise UsageError("a remote node has no vote: ", "leave out --votes")
    if "address" in given and len(names) > 1:
        raise UsageError("--address is that of one node: ", "add the nodes one by one")


@click.command(epilog=examples("ha node delete n4", "ha node delete r1"))
@_names
@changing_verb
def delete(names: tuple[str, ...], mode: Mode, root: Root) -> None:
    """Delete a remote node, or only a cluster node's entry; to remove a machine, use `ha cluster remove-node`.

    That command also moves the resources away, empties the machine and changes the keys. This one deletes the node
    from the cluster's lists, with its history and attributes.

    A cluster node must be stopped or fenced first. It can come back only by `ha node add`. The command returns when the
    members have agreed, also with --no-wait. On corosync, remove the node from corosync.conf first.

    A remote node's resources are moved or stopped first. Constraints that name it stay.
    """
    remote = [name for name in map(node_key, names) if remote_nodes.is_remote(root, name)]
    if not remote:
        warn_if_given("--no-wait", "--timeout", because=_AGREEMENT)
    for name in map(node_key, names):
        if name in remote:
            delete_remote_node(root, name, mode)
            continue
        if mode.dry_run:
            _show_deletion(root, name)
            continue
        nodes.delete(root, name)
        terminal.line(f"{name} is deleted")


def _show_deletion(root: Root, name: str) -> None:
    nodes.check_deletion(root, name)
    listed = nodes.node_list(root)
    if listed.cluster_layer == "corosync":
        nodes.attributes(root, name)  # fails for a node that the CIB does not have
        terminal.line(f"{name} would be deleted, with its history and attributes")
        return
    found = next((each for each in listed.nodes if each.name == name), None)
    if found is None:
        raise unknown_name("node", name, (each.name for each in listed.nodes))
    if found.member:
        raise ClientError(Exit.ERROR, f"{name} is a member", "first run `ha cluster stop` on it")
    left = sum(each.votes for each in listed.nodes) - found.votes
    terminal.line(f"{name} would be deleted, with its history and attributes; {left} votes would remain")
