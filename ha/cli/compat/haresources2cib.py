# SPDX-License-Identifier: GPL-2.0-or-later
"""`haresources2cib`: convert haresources and ha.cf into a CIB."""

from __future__ import annotations

from pathlib import Path

import click

from ha import __version__
from ha.cli.conversion import (
    INCOMPLETE,
    RESOURCE_D,
    below_root,
    fail,
    report,
    script_names,
    stonith_parameters,
    text_of,
)
from ha.client.exit_codes import Exit
from ha.config.convert.haresources import Surroundings, convert
from ha.config.convert.model import ConversionError
from ha.lib.escaping import printable

CIB = "/var/lib/heartbeat/crm/cib.xml"


@click.command(context_settings={"help_option_names": ["-h", "--help"]})
@click.argument("haresources", default=below_root("/etc/ha.d/haresources"))
@click.option("-c", "--ha-cf", default=below_root("/etc/ha.d/ha.cf"), show_default="/etc/ha.d/ha.cf")
@click.option("--no-monitor", is_flag=True, help="Do not add monitor operations.")
@click.option("--stdout", "to_stdout", is_flag=True, help="Print the CIB instead of writing it.")
@click.option("--cib", "target", default=below_root(CIB), show_default=CIB, metavar="FILE")
@click.version_option(__version__, prog_name="haresources2cib")
def main(haresources: str, ha_cf: str, no_monitor: bool, to_stdout: bool, target: str) -> None:
    """Convert haresources and ha.cf into a CIB. `ha config convert haresources` also rewrites ha.cf."""
    around = Surroundings(script_names(below_root(RESOURCE_D)()), stonith_parameters, monitors=not no_monitor)
    try:
        made = convert((haresources, text_of(haresources)), (ha_cf, text_of(ha_cf)), around)
    except ConversionError as error:
        for problem in error.problems:
            click.echo(printable(problem), err=True)
        raise SystemExit(Exit.DATA_ERROR) from error
    if to_stdout:
        click.echo(made.files["cib.xml"], nl=False)
    elif Path(target).exists() or Path(f"{target}.sig").exists():
        fail(f"{target} already exists: move it away, or use --stdout", Exit.EXISTS)
    else:
        try:
            Path(target).write_text(made.files["cib.xml"], encoding="utf-8")
        except OSError as error:
            fail(f"{target}: {error.strerror}", Exit.CANNOT_CREATE)
    for line in report(made.remarks):
        click.echo(line, err=True)
    raise SystemExit(Exit.OK if made.complete else INCOMPLETE)
