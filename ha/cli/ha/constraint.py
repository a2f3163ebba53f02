# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha constraint`: add, list and delete location, colocation and ordering constraints."""

from __future__ import annotations

import re

import click

from ha.cli.ha.changing import carry_out, deleted
from ha.cli.ha.command_line import UsageError
from ha.cli.ha.conventions import Mode, Verbs, changing_verb, examples, is_given, reading_verb
from ha.cli.render import terminal
from ha.client import constraints
from ha.client.proposals import Proposal
from ha.root import Root

_SCORE = re.compile(r"[+-]?([0-9]+|inf|infinity)", re.IGNORECASE)
_ROLES = click.Choice(["Started", "Promoted", "Unpromoted"], case_sensitive=False)
_ACTIONS = click.Choice(["start", "stop", "promote", "demote"], case_sensitive=False)
_id = click.option("--id", metavar="ID", help="The constraint's id (default: derived from the names).")
_score = click.option("--score", default="INFINITY", show_default=True, metavar="SCORE",
                      help="A number, INFINITY or -INFINITY. Negative means the opposite.")  # fmt: skip
_role = click.option("--role", type=_ROLES, help="Apply only to this role of RESOURCE.")


@click.group(cls=Verbs, epilog=examples("ha constraint colocation web with db", "ha constraint order db then web"))
def constraint() -> None:
    """Control where resources run, with which others, and in which order."""


@constraint.command(epilog=examples(
    "ha constraint location web n1 --score 100", "ha constraint location web n3 -INFINITY"
))  # fmt: skip
@click.argument("resource")
@click.argument("node")
@click.argument("operand", metavar="[SCORE]", required=False)
@_score
@_role
@_id
@changing_verb
def location(
    resource: str, node: str, operand: str | None, score: str, role: str | None, id: str | None, mode: Mode, root: Root
) -> None:
    """Make RESOURCE prefer or avoid NODE."""
    score = _one_score(operand, score)
    _add(root, constraints.location(root, resource, node, score=score, role=role, id=id), mode)


@constraint.command(epilog=examples(
    "ha constraint colocation web with db --with-role Promoted",
    "ha constraint colocation dns1 with dns2 --score -INFINITY",
))  # fmt: skip
@click.argument("words", metavar="RESOURCE [with] OTHER [SCORE]", nargs=-1)
@_score
@_role
@click.option("--with-role", type=_ROLES, help="Follow only this role of OTHER.")
@_id
@changing_verb
def colocation(
    words: tuple[str, ...], score: str, role: str | None, with_role: str | None, id: str | None, mode: Mode, root: Root
) -> None:
    """Run RESOURCE on the node of OTHER, or apart from it.

    OTHER is placed first. With the score INFINITY, RESOURCE stops when OTHER runs nowhere.
    """
    if len(words) > 2 and words[1:-1] != ("with",) and _SCORE.fullmatch(words[-1]):
        words, score = words[:-1], _one_score(words[-1], score)
    resource, other = _two_names(words, "with")
    if re.fullmatch(r"[+-]?0+", score):
        terminal.warn("a colocation with the score 0 has no effect; give a positive or a negative score")
    _add(root, constraints.colocation(root, resource, other, score=score, role=role, with_role=with_role, id=id), mode)


@constraint.command(epilog=examples(
    "ha constraint order db then web", "ha constraint order db then web --first-action promote --then-action start"
))  # fmt: skip
@click.argument("words", metavar="FIRST [then] THEN", nargs=-1)
@click.option("--first-action", type=_ACTIONS, help="The action of FIRST (default: start).")
@click.option("--then-action", type=_ACTIONS, help="The action of THEN (default: start; stop after a stop or demote).")
@click.option("--kind", type=click.Choice(["Mandatory", "Optional", "Serialize"], case_sensitive=False),
              help="Optional orders the actions only if both happen anyway.")  # fmt: skip
@_id
@changing_verb
def order(
    words: tuple[str, ...], first_action: str | None, then_action: str | None, kind: str | None, id: str | None,
    mode: Mode, root: Root,
) -> None:  # fmt: skip
    """Start FIRST before THEN, and stop them in reverse."""
    first, then = _two_names(words, "then")
    proposal = constraints.order(
        root, first, then, first_action=first_action, then_action=then_action, kind=kind, id=id
    )
    _add(root, proposal, mode)


def _one_score(operand: str | None, option: str) -> str:
    """Return the score, which may be given as the last operand or with --score."""
    if operand is None:
        return option
    if not _SCORE.fullmatch(operand):
        raise click.UsageError(f"invalid score {operand!r}: expected a number, INFINITY or -INFINITY")
    if is_given("--score"):
        raise UsageError("the score is given twice: ", f"leave out {operand} or --score")
    return operand


def _two_names(words: tuple[str, ...], between: str) -> tuple[str, str]:
    if len(words) < 2 or words[1:-1] not in ((), (between,)):
        raise click.UsageError(f"expected two resources, as in: a {between} b")
    return words[0], words[-1]


def _add(root: Root, proposal: Proposal, mode: Mode) -> None:
    added = ", ".join(each.name for each in proposal.plan.differences if each.action == "add")
    carry_out(root, proposal, mode, f"added constraint {added}")


@constraint.command(name="list", epilog=examples("ha constraint list", "ha constraint list web"))
@click.argument("resource", required=False)
@reading_verb
def list_constraints(resource: str | None, as_json: bool, root: Root) -> None:
    """List all constraints, or those of RESOURCE."""
    found = constraints.configured(root, resource)
    rows = ((each.id, each.kind, each.text) for each in found)
    if_empty = f"{resource} has no constraints" if resource else "there are no constraints"
    terminal.listing(as_json, "constraints", found, ("ID", "KIND", "MEANING"), rows, if_empty)


@constraint.command(epilog=examples("ha constraint delete cli-prefer-web"))
@click.argument("ids", metavar="ID...", nargs=-1, required=True)
@changing_verb
def delete(ids: tuple[str, ...], mode: Mode, root: Root) -> None:
    """Delete constraints.

    `ha constraint list` shows their ids.
    """
    proposal = constraints.delete(root, ids)
    carry_out(root, proposal, mode, deleted(proposal))
