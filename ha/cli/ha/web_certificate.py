# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha web certificate`: create a self-signed TLS certificate for mgmtd."""

from __future__ import annotations

import click

from ha.cli.ha.conventions import examples, root_option
from ha.cli.render import json_answer, terminal
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.lib.directives import ConfigError
from ha.mgmtd.security.certificates import DEFAULT_DAYS, MAX_DAYS, create_certificate
from ha.mgmtd.settings import read_settings
from ha.root import Root


@click.command(epilog=examples("ha web certificate", "ha web certificate cluster.example.org 192.0.2.10 --force"))
@click.argument("names", nargs=-1)
@click.option(
    "--days", type=click.IntRange(1, MAX_DAYS), default=DEFAULT_DAYS, show_default=True, help="How long it is valid."
)
@click.option("--force", is_flag=True, help="Replace the existing certificate and key.")
@root_option
def certificate(names: tuple[str, ...], days: int, force: bool, root: Root) -> None:
    """Create a self-signed certificate, with which mgmtd serves HTTPS.

    It is valid for the host names and IP addresses in NAMES, the node's name, the names in mgmtd.cf, and localhost.
    """
    with ClientError.wrapping(ConfigError, Exit.CONFIGURATION):
        made = create_certificate(root, read_settings(root), names, days=days, force=force)
    json_answer.add_fields(certificate=str(made.files.certificate), fingerprint=made.fingerprint)
    terminal.line(f"Certificate: {made.files.certificate}")
    terminal.line(f"Key: {made.files.key}")
    terminal.line(f"Valid until {made.expires:%Y-%m-%d} for: {', '.join(made.names)}")
    terminal.line(f"SHA-256 fingerprint: {made.fingerprint}")
    terminal.line("An mgmtd that serves HTTPS uses it at once. One that serves HTTP must be restarted.")
