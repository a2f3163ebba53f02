# SPDX-License-Identifier: GPL-2.0-or-later
"""The command line of `ha metrics`."""

from __future__ import annotations

from pathlib import Path

import click

from ha.cli.ha.conventions import ROOT_HELP, examples
from ha.cli.ha.failure import exit_on_error
from ha.cli.render import json_answer, terminal
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.metrics.exposition import FORMATS, render
from ha.client.metrics.reading import read_metrics
from ha.lib import whole_file
from ha.root import Root

FILE_MODE = 0o644
"""The metrics file is world-readable, because the collector runs as another user."""


@click.command(epilog=examples("ha metrics", "ha metrics --output-to /var/lib/prometheus/node-exporter/ha.prom"))
@click.option("--root", "prefix", help=ROOT_HELP)
@click.option("--output-to", "target", type=click.Path(path_type=Path, dir_okay=False), metavar="FILE",
              help="Replace FILE as a whole instead of writing to standard output: for node_exporter's textfile "
              "collector, which reads files named *.prom.")  # fmt: skip
@click.option("--format", "text_format", type=click.Choice(FORMATS),
              help="The text format (default: prometheus for a FILE named *.prom, else openmetrics).")  # fmt: skip
@exit_on_error("ha metrics")
def metrics(prefix: str | None, target: Path | None, text_format: str | None) -> None:
    """Write OpenMetrics text about this node and the cluster.

    It works while workers are down: a source that cannot be read is left out, and is 0 in ha_up. While
    ha_cluster_state_current is 0, the ha_cluster_pacemaker metrics show the last known state. Metrics named as in
    ha_cluster_exporter have the same meaning. Run it as root or as a member of group haclient.

    Exit status 0 when text was written, 73 when FILE cannot be written.
    """
    root = Root.choose(prefix)
    if text_format is None:
        text_format = "prometheus" if target is not None and target.suffix == ".prom" else "openmetrics"
    found = read_metrics(root, keep_stale=True)
    for warning in found.warnings:
        json_answer.add_warning(warning)
        click.echo(f"ha metrics: {warning}", err=True)
    text = render(found.families, text_format)
    if target is None:
        terminal.print_file(text)
        return
    try:
        whole_file.replace(target, text.encode(), mode=FILE_MODE, durable=False)
    except OSError as error:
        raise ClientError(Exit.CANNOT_CREATE, f"cannot write {target}: {error.strerror}") from error
