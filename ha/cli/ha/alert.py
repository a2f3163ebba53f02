# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha alert`: add, list, delete and test alerts."""

from __future__ import annotations

import sys

import click

from ha.cli.ha.changing import carry_out, deleted
from ha.cli.ha.conventions import Mode, Verbs, changing_verb, examples, key_values, reading_verb
from ha.cli.render import terminal
from ha.client.alerts import configuration
from ha.client.alerts.sample import Sample, send_samples
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.root import Root


@click.group(cls=Verbs, epilog=examples("ha alert add team --mail ops@example.org", "ha alert test team"))
def alert() -> None:
    """Send mail or call a webhook when something needs attention."""


@alert.command(epilog=examples(
    "ha alert add team --mail ops@example.org from=cluster@example.org",
    "ha alert add pager --webhook https://chat.example.org/hooks/abc",
    "ha alert add log --path /etc/ha.d/alert_file.sh --recipient /tmp/events",
))  # fmt: skip
@click.argument("name")
@click.argument("params", metavar="[KEY=VALUE]...", nargs=-1)
@click.option("--mail", multiple=True, metavar="ADDRESS", help="Send mail through sendmail. May be repeated.")
@click.option("--webhook", multiple=True, metavar="URL",
              help="Post JSON to URL. With -, the URL is read from standard input. May be repeated.")  # fmt: skip
@click.option("--path", metavar="FILE", help="Call this agent, written as for Pacemaker, for every event.")
@click.option("--recipient", multiple=True, metavar="VALUE", help="A recipient for --path. May be repeated.")
@click.option("--meta", multiple=True, metavar="KEY=VALUE", help="A meta attribute, such as timeout=10s.")
@changing_verb
def add(
    name: str, params: tuple[str, ...], mail: tuple[str, ...], webhook: tuple[str, ...], path: str | None,
    recipient: tuple[str, ...], meta: tuple[str, ...], mode: Mode, root: Root,
) -> None:  # fmt: skip
    """Add an alert.

    With --mail or --webhook, the cluster sends one message when something needs attention, and one when it is over.
    KEY=VALUE sets a parameter of the agent. A webhook's address is a secret: `--webhook -` keeps it out of the process
    list and the shell's history.
    """
    if sum(map(bool, (mail, webhook, path))) != 1:
        raise click.UsageError("expected one of --mail ADDRESS, --webhook URL and --path FILE")
    if recipient and not path:
        raise click.UsageError("--recipient needs --path; for more recipients, repeat --mail or --webhook")
    if any("://" in word.partition("=")[0] for word in (name, *params)):
        raise click.UsageError("each URL needs its own --webhook")
    urls = [sys.stdin.readline().strip() if each == "-" else each for each in webhook]
    agent, recipients = path or ("mail" if mail else "webhook"), mail or urls or recipient
    proposal = configuration.add(root, name, agent, recipients, params=key_values(params), meta=key_values(meta))
    carry_out(root, proposal, mode, f"added alert {name}; to send a sample, run: ha alert test {name}")


@alert.command(name="list", epilog=examples("ha alert list"))
@reading_verb
def list_alerts(as_json: bool, root: Root) -> None:
    """List the alerts and their recipients, without secrets."""
    found = configuration.configured(root)
    rows = ((each.id, each.agent, "yes" if each.enabled else "no", ", ".join(each.recipients)) for each in found)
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


def _name(sample: Sample) -> str:
    return f"alert {sample.alert}" + (f" to {sample.recipient}" if sample.recipient else "")
