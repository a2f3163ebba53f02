# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha config convert`: convert configurations from other cluster managers, and back."""

from __future__ import annotations

import json
import socket
import sys
from collections.abc import Callable
from pathlib import Path

import click
from lxml import etree
from msgspec.structs import asdict

from ha.cib.io import pacemaker_schemas
from ha.cib.language.xml_text import as_xml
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
from ha.cli.ha.conventions import WholeSummaries, warn_if_given
from ha.cli.render import json_answer, terminal
from ha.cli.render.xml_result import XmlResult
from ha.client.errors import SourceError
from ha.client.exit_codes import Exit, words
from ha.client.source.xml_input import read_file
from ha.config.convert import corosync as from_corosync
from ha.config.convert import haresources as from_haresources
from ha.config.convert import node_attributes as from_node_attributes
from ha.config.convert import older_cib as from_older_cib
from ha.config.convert import pacemaker as from_pacemaker
from ha.config.convert.model import Conversion, ConversionError
from ha.lib.escaping import printable
from ha.rmd.io.mode import configured_layer, ha_cf_directives
from ha.root import Root

_TO = click.option("--to", "directory", type=click.Path(), metavar="DIR",
                   help="Write the converted files to DIR, and only the remarks to standard output.")  # fmt: skip
_FORCE = click.option("--force", is_flag=True, help="Overwrite existing files.")
_FORM = click.option("--output-as", type=click.Choice(("text", "json", "xml")), default="text", show_default=True)


@click.group(cls=WholeSummaries)
def convert() -> None:
    """Convert configurations from Heartbeat, corosync and Pacemaker, and back to Pacemaker.

    The result goes to standard output, or with --to into a directory. Every setting that is changed or lost is
    reported.

    \b
    Exit status:
      0    everything was converted
      1    converted, but something is lost: see the lines that begin with "lost"
      65   the input is invalid
      66   the input file does not exist
      108  an output file already exists (--force overwrites it)
    """


@convert.command()
@click.argument("haresources", default=below_root("/etc/ha.d/haresources"))
@click.option("-c", "--ha-cf", default=below_root("/etc/ha.d/ha.cf"), show_default="/etc/ha.d/ha.cf")
@click.option(
    "--resource-d",
    default=below_root(RESOURCE_D),
    show_default=RESOURCE_D,
    help="The directory of heartbeat-class scripts.",
)
@click.option("--no-monitor", is_flag=True, help="Do not add monitor operations.")
@_TO
@_FORCE
@_FORM
def haresources(
    haresources: str, ha_cf: str, resource_d: str, no_monitor: bool, directory: str | None, force: bool, output_as: str
) -> None:
    """Convert haresources and ha.cf into cib.xml and an ha.cf that enables the CRM.

    \b
    Example:
      ha config convert haresources --to converted
    """
    around = from_haresources.Surroundings(script_names(resource_d), stonith_parameters, monitors=not no_monitor)
    sources = ((haresources, text_of(haresources)), (ha_cf, text_of(ha_cf)))
    _run(lambda: from_haresources.convert(*sources, around), directory, force, output_as)


@convert.command()
@click.argument("corosync_conf", default=below_root("/etc/corosync/corosync.conf"))
@click.option(
    "--interface", "interfaces", multiple=True, metavar="RING=NAME", help="The interface of a ring, such as 0=eth0."
)
@_TO
@_FORCE
@_FORM
def corosync(
    corosync_conf: str, interfaces: tuple[str, ...], directory: str | None, force: bool, output_as: str
) -> None:
    """Convert corosync.conf into ha.cf. Convert the CIB separately, with `cib`.

    If this node runs Heartbeat on that corosync.conf, the result keeps the directives of its present ha.cf.

    \b
    Example:
      ha config convert corosync --interface 0=eth0
    """
    named: dict[int, str] = {}
    for pair in interfaces:
        ring, equals, name = pair.partition("=")
        if not equals or not ring.isdecimal() or len(ring) > 1 or not name:
            raise click.UsageError(f"invalid --interface {pair!r}: expected RING=NAME")
        if named.setdefault(int(ring), name) != name:
            terminal.warn(f"--interface {ring}={named[int(ring)]} has no effect: the ring is given again")
        named[int(ring)] = name
    source = (corosync_conf, text_of(corosync_conf))
    root = Root.choose(None)
    is_own = Path(corosync_conf).resolve() == root.corosync_conf.resolve() and configured_layer(root) == "corosync"
    surroundings = from_corosync.Surroundings(named, resolve, ha_cf_directives(root) if is_own else ())
    _run(lambda: from_corosync.convert(source, surroundings), directory, force, output_as)


@convert.command()
@click.argument("cib")
@_TO
@_FORCE
@_FORM
def cib(cib: str, directory: str | None, force: bool, output_as: str) -> None:
    """Upgrade a CIB from Pacemaker or Heartbeat 2 to the current schema. "-" is standard input.

    \b
    Example:
      ha config convert cib old-cib.xml --to converted
    """
    source = (cib, _bytes(cib))
    _run(lambda: from_older_cib.convert(source), directory, force, output_as)


@convert.command()
@click.argument("cib")
@_TO
@_FORCE
@_FORM
def attributes(cib: str, directory: str | None, force: bool, output_as: str) -> None:
    """Save a CIB's transient node attributes for a migration by hand; `ha cluster adopt` does all steps.

    The result is a script that restores them, such as promotion scores, so that the resources can keep running.
    "-" is standard input.

    \b
    Example:
      cibadmin --query | ha config convert attributes - --to converted
    """
    source = (cib, _bytes(cib))
    _run(lambda: from_node_attributes.convert(source), directory, force, output_as)


@convert.command()
@click.argument("cib")
@click.option("--nodeid", "nodeids", multiple=True, metavar="NAME=NUMBER", help="The id of a node in corosync.conf.")
@_TO
@_FORCE
@_FORM
def pacemaker(cib: str, nodeids: tuple[str, ...], directory: str | None, force: bool, output_as: str) -> None:
    """Convert this cluster's CIB for Pacemaker 2.1 or 3; on corosync, `ha cluster hand-back` does all steps.

    The result is for Pacemaker on corosync. "-" is standard input.

    \b
    Example:
      cibadmin --query | ha config convert pacemaker - --nodeid n1=1 --nodeid n2=2
    """
    ids: dict[str, str] = {}
    for pair in nodeids:
        name, equals, number = pair.partition("=")
        if not equals or not number.isdecimal():
            raise click.UsageError(f"invalid --nodeid {pair!r}: expected NAME=NUMBER")
        if ids.setdefault(name, number) != number:
            terminal.warn(f"--nodeid {name}={ids[name]} has no effect: the node is given again")
        ids[name] = number
    source = (cib, _bytes(cib))
    schemas = pacemaker_schemas.names(Root(""))
    _run(lambda: from_pacemaker.convert(source, ids, schemas), directory, force, output_as)


def resolve(name: str) -> str | None:
    try:
        return str(socket.getaddrinfo(name, None, proto=socket.IPPROTO_UDP)[0][4][0])
    except (OSError, UnicodeError):
        return None


def _bytes(path: str) -> bytes:
    try:
        return read_file(path)
    except SourceError as error:
        fail(str(error), error.code)


def _run(make: Callable[[], Conversion], directory: str | None, force: bool, output_as: str) -> None:
    if directory is None:
        warn_if_given("--force", because="without --to, because no file is written")
    try:
        made = make()
    except ConversionError as error:
        if output_as != "text":
            _emit(output_as, None, Exit.DATA_ERROR, error.problems, error.remedy)
        else:
            for problem in error.problems:
                click.echo(printable(problem), err=True)
        raise SystemExit(Exit.DATA_ERROR) from error
    if directory is not None:
        _write(made, Path(directory), force)
    code = Exit.OK if made.complete else INCOMPLETE
    if output_as != "text":
        _emit(output_as, made, code)
    else:
        if directory is None:
            click.echo("".join(_titled(name, text, len(made.files)) for name, text in made.files.items()), nl=False)
        for line in report(made.remarks):
            click.echo(line, err=directory is None)
    raise SystemExit(code)


def _titled(name: str, text: str, count: int) -> str:
    if count == 1:
        return text
    return f"<!-- {name} -->\n{text}" if name.endswith(".xml") else f"# {name}\n{text}"


def _write(made: Conversion, directory: Path, force: bool) -> None:
    taken = [name for name in made.files if (directory / name).exists()]
    if taken and not force:
        fail(f"{directory / taken[0]} already exists: ", Exit.EXISTS, "use --force to overwrite it")
    try:
        directory.mkdir(parents=True, exist_ok=True)
        for name, text in made.files.items():
            (directory / name).write_text(text, encoding="utf-8")
    except OSError as error:
        fail(f"{error.filename}: {error.strerror}", Exit.CANNOT_CREATE)


def _emit(form: str, made: Conversion | None, code: int, problems: tuple[str, ...] = (), remedy: str = "") -> None:
    files = made.files if made is not None else {}
    remarks = made.remarks if made is not None else ()
    if form == "json":
        result = {"status": {"code": int(code), "message": words(code), "errors": list(problems)},
                  "files": files, "remarks": [asdict(remark) for remark in remarks]}  # fmt: skip
        if made is None:
            result["error"] = json_answer.error_object("\n".join(problems), code, remedy)
        json_answer.set_document(json.dumps(result, indent=2))
        return
    result_xml = XmlResult(["ha", *sys.argv[1:]])
    for name, text in files.items():
        etree.SubElement(result_xml.root, "file", {"name": name}).text = as_xml(text)
    for remark in remarks:
        attributes = {"weight": remark.weight, "where": as_xml(remark.where), "what": as_xml(remark.what)}
        attributes |= {"advice": as_xml(remark.advice)} if remark.advice else {}
        attributes |= {"source": as_xml(remark.source)} if remark.source else {}
        etree.SubElement(result_xml.root, "remark", attributes)
    click.echo(result_xml.finish(code, problems), nl=False)
