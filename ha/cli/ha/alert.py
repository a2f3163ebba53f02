# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha alert`: add, list, delete and test alerts."""

from __future__ import annotations

import sys
from collections.abc import Iterator

import click

from ha.cli.ha.changing import carry_out, deleted
from ha.cli.ha.conventions import Mode, Verbs, changing_verb, examples, key_values, reading_verb
from ha.cli.render import terminal
from ha.client import changes
from ha.client.alerts import configuration
from ha.client.alerts.sample import Sample, send_samples
from ha.client.configuration import store_values
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.config.alert_parameters import DEFAULT_FORMAT, FORMATS, ROUTING_KEY
from ha.lib.saved_text import ConfigError, decoded_lines
from ha.root import Root


@click.group(cls=Verbs, epilog=examples("ha alert add team --mail ops@example.org", "ha alert test team"))
def alert() -> None:
    """Send mail or call a webhook when something needs attention."""


@alert.command(epilog=examples(
    "ha alert add team --mail ops@example.org from=cluster@example.org",
    "ha alert add pager --webhook https://chat.example.org/hooks/abc",
    "ha alert add chat --webhook - --format slack --secret",
    "ha alert add log --path /etc/ha.d/alert_file.sh --recipient /tmp/events",
))  # fmt: skip
@click.argument("name")
@click.argument("params", metavar="[KEY=VALUE]...", nargs=-1)
@click.option("--mail", multiple=True, metavar="ADDRESS", help="Send mail through sendmail. May be repeated.")
@click.option("--webhook", multiple=True, metavar="URL",
              help="Post to URL. With -, the URL is read from standard input. May be repeated.")  # fmt: skip
@click.option("--format", "form", type=click.Choice(FORMATS), help="What the webhook expects. The default is json.")
@click.option("--secret", is_flag=True, help="Keep the URL and any key in files on every node, and out of the CIB.")
@click.option("--path", metavar="FILE", help="Call this agent, written as for Pacemaker, for every event.")
@click.option("--recipient", multiple=True, metavar="VALUE", help="A recipient for --path. May be repeated.")
@click.option("--meta", multiple=True, metavar="KEY=VALUE", help="A meta attribute, such as timeout=10s.")
@changing_verb
def add(
    name: str, params: tuple[str, ...], mail: tuple[str, ...], webhook: tuple[str, ...], form: str | None,
    secret: bool, path: str | None, recipient: tuple[str, ...], meta: tuple[str, ...], mode: Mode, root: Root,
) -> None:  # fmt: skip
    """Add an alert.

    With --mail or --webhook, the cluster sends one message when something needs attention, and one when it is over.
    KEY=VALUE sets a parameter of the agent. A webhook's address is a secret: `--webhook -` keeps it out of the process
    list and the shell's history. So does `routing_key=-` for PagerDuty's key, on the next line of standard input.
    """
    if sum(map(bool, (mail, webhook, path))) != 1:
        raise click.UsageError("expected one of --mail ADDRESS, --webhook URL and --path FILE")
    if recipient and not path:
        raise click.UsageError("--recipient needs --path; for more recipients, repeat --mail or --webhook")
    if any("://" in word.partition("=")[0] for word in (name, *params)):
        raise click.UsageError("each URL needs its own --webhook")
    if form and not webhook:
        raise click.UsageError("--format needs --webhook")
    lines = _input_lines()
    urls, values = [next(lines, "") if each == "-" else each for each in webhook], key_values(params)
    if webhook and values.get(ROUTING_KEY) == "-":
        values[ROUTING_KEY] = next(lines, "")
    agent, recipients = path or ("mail" if mail else "webhook"), list(mail or urls or recipient)
    secrets: dict[str, str] = {}
    if secret:
        if not changes.is_live():
            raise click.UsageError("--secret needs the running cluster, and CIB_file is set")
        recipients, values, secrets = configuration.split_secrets(agent, recipients, values)
    proposal = configuration.add(
        root, name, agent, recipients, params=values, meta=key_values(meta), format=form or "", has_new_secrets=secret
    )
    if secrets and not mode.dry_run:
        terminal.warn(*store_values(root, [(name, *each) for each in secrets.items()], changes.current_cib(root)))
    carry_out(root, proposal, mode, f"added alert {name}; to send a sample, run: ha alert test {name}")


def _input_lines() -> Iterator[str]:
    with ClientError.wrapping(ConfigError, Exit.DATA_ERROR):
        yield from map(str.strip, decoded_lines(sys.stdin.buffer, "standard input"))


@alert.command(name="list", epilog=examples("ha alert list"))
@reading_verb
def list_alerts(as_json: bool, root: Root) -> None:
    """List the alerts and their recipients, without secrets."""
    found = configuration.configured(root)
    rows = ((each.id, _agent(each), "yes" if each.enabled else "no", ", ".join(each.recipients)) for each in found)
    terminal.listing(as_json, "alerts", found, ("NAME", "AGENT", "ENABLED", "RECIPIENTS"), rows, "there are no alerts")


@alert.command(epilog=examples("ha alert delete pager"))
@click.argument("names", metavar="NAME...", nargs=-1, required=True)
@changing_verb
def delete(names: tuple[str, ...], mode: Mode, root: Root) -> None:
    """Delete alerts."""
    proposal = configuration.delete(root, names)
    carry_out(root, proposal, mode, deleted(proposal))


@alert.command(name="test", epilog=examples("ha alert test", "ha alert test team"))
@click.argument("names", metavar="[NAME]...", nargs=-1)
@click.option("--dry-run", is_flag=True, help="List the recipients and send nothing.")
@reading_verb
def send_test(names: tuple[str, ...], dry_run: bool, as_json: bool, root: Root) -> None:
    """Send a sample through these alerts, or through all.

    The agents run on this node, with the user and the environment of a real alert. Any node may have to send one, so
    run this on each. Exit status 1 if a receiver has not accepted the sample.
    """
    with terminal.progress("sending samples"):
        samples = list(send_samples(root, names, dry_run=dry_run))
    if as_json:
        terminal.print_json({"samples": samples})
    for each in () if as_json else samples:
        if not each.error:
            terminal.line(f"{_name(each)}: {'sent' if each.sent else 'would send'} a sample")
    if failures := [f"{_name(each)}: {each.error}" for each in samples if each.error]:
        raise ClientError(Exit.ERROR, "\n".join(failures))


def _agent(found: configuration.Alert) -> str:
    return found.agent if found.format in ("", DEFAULT_FORMAT) else f"{found.agent} ({found.format})"


def _name(sample: Sample) -> str:
    return f"alert {sample.alert}" + (f" to {sample.recipient}" if sample.recipient else "")
