# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha web token`: create, list and revoke mgmtd's access tokens."""

from __future__ import annotations

import time

import click

from ha.cli.ha.conventions import Duration, Verbs, examples, reading_verb, root_option
from ha.cli.render import json_answer, terminal
from ha.client import tokens
from ha.client.tokens import Role
from ha.root import Root


@click.group(cls=Verbs, name="token")
def token() -> None:
    """Create, list and revoke the tokens that log in to any node."""


@token.command(
    epilog=examples("ha web token create alice --role operator", "ha web token create ci --role admin --expires 30d")
)
@click.argument("name")
@click.option(
    "--role", type=click.Choice([str(role) for role in Role]), required=True,
    help="A viewer reads. An operator also controls resources and nodes. An admin also changes the configuration, "
    "and so is root on every node.",
)  # fmt: skip
@click.option("--expires", type=Duration(), help="How long the token works, such as 8h or 30d (default: no limit).")
@root_option
def create(name: str, role: str, expires: float | None, root: Root) -> None:
    """Create a token and print it, which happens only this once."""
    secret = tokens.create_token(root, name, role, expires_in_s=expires)
    json_answer.add_fields(token=secret)
    click.echo(secret)


@token.command(name="list", epilog=examples("ha web token list"))
@reading_verb
def list_tokens(as_json: bool, root: Root) -> None:
    """List the tokens, without their secrets."""
    found = tokens.list_tokens(root)
    rows = [(each.name, str(each.role), _date(each.created), _expiry(each)) for each in found]
    if_empty = "No tokens. To create one, run: ha web token create NAME --role viewer"
    terminal.listing(as_json, "tokens", found, ("Name", "Role", "Created", "Expires"), rows, if_empty)


@token.command(epilog=examples("ha web token revoke alice"))
@click.argument("name")
@root_option
def revoke(name: str, root: Root) -> None:
    """Delete a token, and end its sessions on every node."""
    tokens.revoke_token(root, name)
    terminal.line(f"token {name} is revoked")


def _expiry(found: tokens.Token) -> str:
    if found.expires is None:
        return "never"
    return _date(found.expires) + (" (expired)" if found.is_expired(time.time()) else "")


def _date(seconds: int) -> str:
    return time.strftime("%Y-%m-%d %H:%M", time.localtime(seconds))
