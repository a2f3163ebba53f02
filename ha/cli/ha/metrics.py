# SPDX-License-Identifier: GPL-2.0-or-later
"""The command line of `ha metrics`."""

from __future__ import annotations

import time
from pathlib import Path
from typing import NoReturn

import click

from ha import __version__, whole_file
from ha.cli.ha.conventions import examples
from ha.cli.render.metrics import cluster_families, failover_families, node_families
from ha.cli.render.metrics.openmetrics import FORMATS, Family, render
from ha.client.exit_codes import Exit
from ha.ipc.links import WITHOUT_CRM
from ha.rmd.io.mode import haresources_mode
from ha.root import Root, RootError

FILE_MODE = 0o644
"""The collector that reads the file is another user."""


@click.command(epilog=examples("ha metrics", "ha metrics --output-to /var/lib/prometheus/node-exporter/ha.prom"))
@click.option("--root", "prefix", help="The node's root directory (default: HA_ROOT, else this machine's own).")
@click.option("--output-to", "target", type=click.Path(path_type=Path, dir_okay=False), metavar="FILE",
              help="Replace FILE as a whole instead of writing to standard output: for node_exporter's textfile "
              "collector, which reads files named *.prom.")  # fmt: skip
@click.option("--format", "text_format", type=click.Choice(FORMATS),
              help="The text format (default: prometheus for a FILE named *.prom, else openmetrics).")  # fmt: skip
def metrics(prefix: str | None, target: Path | None, text_format: str | None) -> None:
    """Write OpenMetrics text about this node and the cluster.

    It works while workers are down: a source that cannot be read is left out, and is 0 in ha_up. Metrics named as in
    ha_cluster_exporter have the same meaning. Run it as root or as a member of group haclient.

    Exit status 0 when text was written, 73 when FILE cannot be written.
    """
    try:
        root = Root.choose(prefix)
    except RootError as error:
        _fail(str(error), Exit.USAGE)
    if text_format is None:
        text_format = "prometheus" if target is not None and target.suffix == ".prom" else "openmetrics"
    text = render(collect(root, int(time.time())), text_format)
    if target is None:
        click.echo(text, nl=False)
        return
    try:
        whole_file.replace(target, text.encode(), mode=FILE_MODE, durable=False)
    except OSError as error:
        _fail(f"cannot write {target}: {error.strerror}", Exit.CANNOT_CREATE)


def collect(root: Root, now_s: int) -> list[Family]:
    """Everything that can be had."""
    build = Family("ha_build", "The release in the label; always 1.")
    build.add(1, version=__version__)
    if haresources_mode(root):  # there is no CIB, and no recovery by phases in the log
        answers = node_families.ask_all(root, WITHOUT_CRM)
        return [build, *node_families.families_of(answers, {}, WITHOUT_CRM)]
    cluster = _of_cib(root, now_s)
    recovery = _of_log(root)
    sources = {"cib-in-memory": cluster is not None, "log": recovery is not None}
    node = node_families.families_of(node_families.ask_all(root), sources)
    return [build, *node, *(recovery or ()), *(cluster or ())]


def _of_cib(root: Root, now_s: int) -> list[Family] | None:
    from ha.cib.io.reader import CibReader, SharedMemoryError
    from ha.cib.msg import CibCopy
    from ha.pe.model.document import CibError
    from ha.pe.view import view_of

    reader = CibReader(root)
    try:
        copy = reader.read()
        return list(cluster_families.families_of(view_of(copy.xml, now_s))) if isinstance(copy, CibCopy) else None
    except (SharedMemoryError, CibError) as error:
        click.echo(f"ha metrics: skipping the metrics of the CIB: {error}", err=True)
        return None
    finally:
        reader.close()


def _of_log(root: Root) -> list[Family] | None:
    from ha.client.timeline.log_lines import own_logs
    from ha.directives import ConfigError

    try:
        paths = list(own_logs(root))
        incident = failover_families.last_recovery(paths)
    except (OSError, ConfigError) as error:
        click.echo(f"ha metrics: skipping the metrics of the log: {error}", err=True)
        return None
    if not paths:
        return None
    return [] if incident is None else list(failover_families.families_of(incident))


def _fail(text: str, status: int) -> NoReturn:
    click.echo(f"ha metrics: {text}", err=True)
    raise SystemExit(status)
