# SPDX-License-Identifier: GPL-2.0-or-later
"""Query, update or delete an attribute, with the output that crm_attribute, crm_master and crm_standby share.

Attributes with lifetime `reboot` are changed through attrd. All others are written to the CIB.
"""

from __future__ import annotations

import argparse
import os
import sys
from collections.abc import Sequence

from ha.cib.language.node_names import is_same_node
from ha.cli.compat.tool_options import exit_code_of, for_terminal
from ha.cli.render.api_form import OLDEST, installed_form
from ha.cli.render.result import emit
from ha.client.editing.transient import set_transient
from ha.client.errors import ClientError, SourceError
from ha.client.exit_codes import Exit, words
from ha.client.source.attributes import name_pattern
from ha.client.source.cib import catch_up, open_cib
from ha.client.source.cib_choice import chosen_file
from ha.client.source.nodes import find_node, target_node
from ha.client.source.pairs import NODE_SECTIONS, SECTIONS, Pair, Pairs, listed
from ha.lib.escaping import printable
from ha.root import Root, RootError

LIFETIMES = {"reboot": "status", "forever": "nodes"}


def _section_of(word: str) -> str:
    """Return the CIB section for a lifetime or a section name. Raises SourceError."""
    section = LIFETIMES.get(word.lower(), word.lower())
    if section not in SECTIONS:
        expected = ", ".join([*LIFETIMES, *SECTIONS])
        raise SourceError(Exit.USAGE, f"invalid --lifetime or --type {word!r}: expected {expected}")
    return section


def run_on_attribute(
    program: str, given: argparse.Namespace, name: str, lifetime: str, command: str, *, default: str | None = None,
    output_as: str = "text",
) -> int:  # fmt: skip
    """Run a command on one fixed attribute, for crm_master and crm_standby, and return the exit code.

    `given` holds their options: --root, --node, --id, --quiet and the value.
    """
    options = argparse.Namespace(
        request=[program], root=given.root or None, node=given.node, id=given.id, quiet=given.quiet, name=name,
        type=lifetime, command=command, operand=given.operand if command == "update" else None, default=default,
        output_as=output_as, output_to="-", set_name=None, pattern=None, promotion=None, utilization=False,
        wait=None,
    )  # fmt: skip
    return run(options)


def run(options: argparse.Namespace) -> int:
    """Carry out what crm_attribute's options ask for, print the result, and return the exit code."""
    try:
        _fill_in_defaults(options)
        return _run_command(Root.choose(options.root), options)
    except (ClientError, RootError) as error:
        code = emit(options, options.request, [], code=exit_code_of(error), errors=[str(error)])
    if options.output_as == "text" and code != Exit.USAGE:
        print(f"Error performing operation: {words(code)}", file=sys.stderr)
    return code


def _fill_in_defaults(options: argparse.Namespace) -> None:
    """Fill in the command, the name and the section that the options imply. Raises SourceError for bad usage."""
    options.command = options.command or "query"
    options.else_permanent = False
    options.type = None if options.type is None else _section_of(options.type)
    options.set_name, options.id = options.set_name or None, options.id or None
    if options.id or options.promotion is not None:
        options.name = options.name or None
    if options.promotion is not None:
        resource = options.promotion or os.environ.get("OCF_RESOURCE_INSTANCE")
        if not resource and not options.name:
            raise SourceError(Exit.USAGE, "--promotion needs a resource (or OCF_RESOURCE_INSTANCE)")
        options.name, options.type = options.name or f"master-{resource}", options.type or "status"
    if options.pattern is not None:
        options.pattern = name_pattern(options.pattern)
        options.name = options.id = None
        if options.command != "query" and options.node and not options.type:
            options.type, options.else_permanent = "status", True
    elif not options.id and (options.command, options.name) in (("update", None), ("update", ""), ("delete", None)):
        raise SourceError(Exit.USAGE, "name the attribute with --name")
    is_of_node = options.node is not None or options.name == "standby"
    options.type = options.type or ("nodes" if is_of_node else "crm_config")


def _chosen_node(root: Root, options: argparse.Namespace) -> str:
    """Return the node whose attributes are meant, or "" for a section without nodes. Raises SourceError."""
    if options.type not in NODE_SECTIONS:
        return ""
    if options.node == "":  # a script's variable is unset, and it may have meant any node
        raise SourceError(Exit.NO_SUCH_OBJECT, "--node is empty: ", "name a node, or leave the option out")
    return target_node(options.node) or root.node_name()


def _require_known(root: Root, node: str, program: str) -> None:
    """Raise SourceError if the CIB has no such node, because attrd accepts any name.

    An agent's own node is not looked up, so that the most frequent call needs only attrd.
    """
    if not is_same_node(node, target_node(None) or root.node_name()):
        find_node(open_cib(root, program), node, in_status=True)


def _run_command(root: Root, options: argparse.Namespace) -> int:
    node = _chosen_node(root, options)
    if options.command != "query" and options.type == "status" and options.name != "" and chosen_file() is None:
        if options.name is None and options.pattern is None:
            raise SourceError(Exit.USAGE, "attrd knows transient attributes by name only: ", "use --name, not --id")
        _require_known(root, node, options.request[0])
        value = options.operand if options.command == "update" else None
        name = options.name if options.pattern is None else options.pattern
        changed = set_transient(
            root, node, name, value, set_id=options.set_name or "", program="crm_attribute",
            utilization=options.utilization, awaits_members=options.wait == "cluster",
        )  # fmt: skip
        if not changed and options.else_permanent:
            return _run_on_permanent(root, options)
        return emit(options, options.request, [])
    if options.command != "query":
        catch_up(root, options.request[0])
    pairs = Pairs(open_cib(root, options.request[0]), options.type, node, utilization=options.utilization)
    found = pairs.find(options.name, options.set_name, options.id)
    if options.pattern is not None:
        found = [pair for pair in found if options.pattern.search(pair.name)]
    if not found and options.else_permanent and options.type == "status":
        return _run_on_permanent(root, options)
    if options.command == "query":
        return _print(found, node, options)
    if not found and _must_match(options):
        text = f"--pattern matches no permanent attribute of {node}: for transient ones, use --lifetime reboot"
        raise SourceError(Exit.USAGE, text)
    if options.command == "delete":
        return _delete(pairs, found, options)
    _update(pairs, found, options)
    return emit(options, options.request, [])


def _must_match(options: argparse.Namespace) -> bool:
    """Return True if the change is by a pattern that is an error unless it matches.

    Pacemaker 2.1.5 and our releases up to 0.2.0 refuse every pattern for permanent attributes. A call that would change
    nothing keeps that exit code, unless a later Pacemaker is installed.
    """
    is_for_permanent = options.pattern is not None and options.type == "nodes" and not options.else_permanent
    return is_for_permanent and installed_form().minor == OLDEST


def _run_on_permanent(root: Root, options: argparse.Namespace) -> int:
    """Apply a pattern without a lifetime to the permanent attributes, after it has matched no transient one.

    Pacemaker changes only the permanent ones. Our releases up to 0.2.0 changed only the transient ones.
    """
    options.type = "nodes"
    return _run_command(root, options)


def _print(found: Sequence[Pair], node: str, options: argparse.Namespace) -> int:
    values = [(pair.name, pair.value) for pair in found]
    more = {"scope": options.type, **({"id": options.id} if options.id else {})}
    if not values:
        if options.default is None or options.pattern is not None:
            wanted = options.pattern.pattern if options.pattern else options.name or options.id
            where = f"{options.type} of {node}" if node else options.type
            raise SourceError(Exit.NO_SUCH_OBJECT, f"no attribute {f'{wanted!r} ' if wanted else ''}in {where}")
        values = [(options.name or "", options.default)]
        more |= {"host": node} if node else {}
    start = f"scope={options.type} {f'id={options.id}' if options.id else ''}"
    lines = [value if options.quiet else for_terminal(f"{start} name={name} value={value}") for name, value in values]
    items = [("attribute", {"name": name, "value": value, **more}) for name, value in values]
    return emit(options, options.request, lines, items)


def _update(pairs: Pairs, found: Sequence[Pair], options: argparse.Namespace) -> None:
    if options.pattern is None:
        pairs.set(options.name, options.operand, options.set_name, options.id, found=found)
        return
    for pair in found:
        pairs.update(pair, options.operand)


def _delete(pairs: Pairs, found: Sequence[Pair], options: argparse.Namespace) -> int:
    """Delete the first match of a name, or every match of a pattern. No match is not an error."""
    deleted = found if options.pattern is not None else found[:1]
    for pair in deleted:
        pairs.delete(pair)
    if left := found[len(deleted) :]:
        print(printable(f"{options.request[0]}: {options.name} is still set: {listed(left)}"), file=sys.stderr)
    kind = "attribute" if options.type in NODE_SECTIONS else "option"
    lines = [printable(f"Deleted {options.type} {kind}: id={pair.id} name={pair.name}") for pair in deleted]
    return emit(options, options.request, [] if options.quiet else lines)
