# SPDX-License-Identifier: GPL-2.0-or-later
"""`crm_shadow`: manage copies of the CIB on which to try changes. With CIB_shadow=NAME, every tool uses that copy.

Options, exit codes and file names are those of Pacemaker, which crmsh and Hawk rely on.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence

from lxml import etree

from ha.cib.language.refusal import Refusal
from ha.cib.language.xml_text import as_xml
from ha.cib.model.diff import diff_of
from ha.cib.model.document import Document
from ha.cli.compat.tool_options import ToolParser
from ha.cli.render.result import Result, add_version, text_element
from ha.client.errors import ClientError, SourceError
from ha.client.exit_codes import Exit
from ha.client.source.cib import CibSource, open_cib
from ha.client.source.cib_choice import chosen_file, shadow_file
from ha.client.source.xml_input import STANDARD_INPUT, read_file
from ha.lib import whole_file
from ha.lib.escaping import printable
from ha.root import Root

PROGRAM = "crm_shadow"


def parser() -> ToolParser:
    p = ToolParser(PROGRAM, "Try changes on a shadow copy of the configuration.",
                   ("queries", "commands", "additional", "output"), refuses_surplus=True)  # fmt: skip
    add_version(p)
    p.add_root()
    p.set_alternatives(COMMANDS)
    command = p.add_argument_group("command (one of)")
    for short, name, text in (
        ("-w", "which", "print the name of the active shadow copy"),
        ("-F", "file", "print the path of the active shadow copy"),
        ("-p", "display", "print the active shadow copy"),
        ("-E", "edit", "open the active shadow copy in $EDITOR"),
        ("-d", "diff", "print its differences from the cluster's configuration; exit 1 if there are any"),
    ):
        command.add_argument(short, f"--{name}", action="store_true", help=text)
    for short, name, text in (
        ("-c", "create", "create a shadow copy of the cluster's configuration"),
        ("-e", "create-empty", "create an empty shadow copy"),
        ("-r", "reset", "reset a shadow copy to the cluster's configuration"),
        ("-C", "commit", "replace the cluster's configuration with a shadow copy (needs --force)"),
        ("-D", "delete", "delete a shadow copy (needs --force)"),
        ("-s", "switch", "switch to another shadow copy"),
    ):
        command.add_argument(short, f"--{name}", metavar="NAME", help=text)
    p.add_argument("-f", "--force", action="store_true", help="confirm an overwrite, --commit or --delete")
    p.add_argument("-b", "--batch", action="store_true", help="do not start a shell that uses the shadow copy")
    p.add_argument("-a", "--all", action="store_true", help="with --commit: also replace the status section")
    p.add_argument(
        "-v", "--validate-with", metavar="SCHEMA", help="with --create-empty: the schema (default: pacemaker-3.9)"
    )
    p.add_argument("-V", "--verbose", action="count", default=0)
    p.add_output()
    return p


def main(argv: Sequence[str] | None = None) -> int:
    return parser().run(_run, argv)


def _run(options: argparse.Namespace) -> Result:
    command = next((name for name in COMMANDS if getattr(options, name) not in (None, False)), None)
    if command is None:
        raise ClientError(Exit.USAGE, "give a command, such as --create or --diff", "see --help")
    try:
        return COMMANDS[command](options)
    except OSError as error:
        raise ClientError(Exit.IO_ERROR, f"{error.filename}: {error.strerror}") from error


def which(options: argparse.Namespace) -> Result:
    return Result([_active()], [_shadow_element()])


def show_file(options: argparse.Namespace) -> Result:
    path = str(shadow_file(_active()))
    return Result([path], [("shadow", {"instance": _active(), "file": path})])


def display(options: argparse.Namespace) -> Result:
    text = _read(_active()).decode()
    return Result([text.rstrip("\n")], [_shadow_element(text_element("content", text))])


def _shadow_element(*children: etree._Element) -> etree._Element:
    element = etree.Element("shadow", instance=as_xml(_active()))
    element.extend(children)
    return element


def edit(options: argparse.Namespace) -> Result:
    file = shadow_file(_active())
    _require_existing(_active())
    editor = os.environ.get("EDITOR") or "vi"
    return Result(code=subprocess.run([*editor.split(), str(file)], check=False).returncode)


def diff(options: argparse.Namespace) -> Result:
    name = _active()
    with ClientError.wrapping(Refusal, Exit.DATA_ERROR):
        patch = diff_of(Document.from_bytes(_cluster(options)), Document.from_bytes(_read(name)), True)
    if patch is None:
        reason = "the configurations differ in elements that a patch cannot address"
        return Result([reason], [_shadow_element()], Exit.ERROR, [reason] if options.output_as == "xml" else [])
    lines = [printable(line) for line in diff_lines(patch)]
    if not lines:
        return Result(items=[_shadow_element()])
    patchset = text_element("xml-patchset", etree.tostring(patch, encoding="unicode", pretty_print=True))
    return Result(lines, [_shadow_element(patchset)], Exit.ERROR)


def diff_lines(patch: etree._Element) -> Iterator[str]:
    """Yield a CIB patch as readable lines: `--` and `++` for elements, `-` and `+` for attributes, `+~` for moves."""
    for change in patch.iterfind("change"):
        path = change.get("path", "")
        match change.get("operation"):
            case "delete":
                yield f"-- {path}"
            case "create":
                for line in etree.tostring(change[0], encoding="unicode", pretty_print=True).splitlines():
                    yield f"++ {path}:  {line}"
            case "move":
                yield f"+~ {path} moved to offset {change.get('position')}"
            case _:
                for attribute in change.iterfind("change-list/change-attr"):
                    gone = attribute.get("operation") == "unset"
                    value = "" if gone else f"={attribute.get('value')}"
                    yield f"{'- ' if gone else '+ '} {path}:  @{attribute.get('name')}{value}"


def create(options: argparse.Namespace) -> Result:
    _refuse_existing(options.create, options.force)
    _write(options.create, _cluster(options))
    return _enter(options.create, options)


def create_empty(options: argparse.Namespace) -> Result:
    _refuse_existing(options.create_empty, options.force)
    root = Document.empty().root
    if options.validate_with:
        root.set("validate-with", options.validate_with)
    _write(options.create_empty, etree.tostring(root, encoding="utf-8", pretty_print=True))
    return _enter(options.create_empty, options, f"is empty and uses schema {root.get('validate-with')}")


def reset(options: argparse.Namespace) -> Result:
    if not options.force:
        _require_existing(options.reset)
    _write(options.reset, _cluster(options))
    return _enter(options.reset, options)


def switch(options: argparse.Namespace) -> Result:
    _require_existing(options.switch)
    return _enter(options.switch, options)


def commit(options: argparse.Namespace) -> Result:
    _require_force(options)
    with ClientError.wrapping(Refusal, Exit.DATA_ERROR):
        whole = Document.from_bytes(_read(options.commit)).root
    part = whole if options.all else whole.find("configuration")
    if part is None:
        raise ClientError(Exit.DATA_ERROR, f"shadow copy {options.commit!r} has no configuration")
    source = _source(options)
    written = source.write(
        "replace", scope="" if options.all else "configuration", force=options.all,
        xml=etree.tostring(part, encoding="unicode", with_tail=False),
    )  # fmt: skip
    if written.outcome != "committed":
        raise ClientError(
            written.rc or Exit.ERROR,
            f"the commit of shadow copy '{options.commit}' was {written.outcome}: {written.reason}",
        )
    for text in written.reason.splitlines():
        print(f"crm_shadow: warning: {printable(text)}", file=sys.stderr)
    return Result(_how_to_leave(options.commit))


def delete(options: argparse.Namespace) -> Result:
    _require_force(options)
    shadow_file(options.delete).unlink(missing_ok=True)
    lines = _how_to_leave(options.delete)
    return _instruction(lines) if os.environ.get("CIB_shadow") == options.delete else Result(lines)


def _active() -> str:
    name = os.environ.get("CIB_shadow", "")
    if not name:
        raise ClientError(Exit.NO_SUCH_OBJECT, "no shadow copy is active: ", "set CIB_shadow to its name")
    return name


def _require_existing(name: str) -> None:
    """Raise ClientError if the copy does not exist. It is not parsed, so a damaged copy can be edited or reset."""
    if not shadow_file(name).exists():
        raise ClientError(Exit.NO_SUCH_OBJECT, f"there is no shadow copy '{name}': {shadow_file(name)} is missing")


def _read(name: str) -> bytes:
    try:
        return read_file(shadow_file(name))
    except SourceError as error:
        code = Exit.NO_SUCH_OBJECT if error.code == Exit.NO_INPUT else error.code
        raise ClientError(code, f"cannot read shadow copy '{name}': {error}") from error


def _write(name: str, data: bytes) -> None:
    """Write a shadow copy atomically, readable only by its owner, because a CIB can contain passwords."""
    whole_file.replace(shadow_file(name), data)


def _source(options: argparse.Namespace) -> CibSource:
    """Return the cluster's CIB, or that of CIB_file, ignoring any active shadow copy."""
    if (file := chosen_file(shadow=False)) is not None and str(file) != STANDARD_INPUT and not file.exists():
        raise ClientError(Exit.NO_SUCH_OBJECT, f"{file}: no such file")
    return open_cib(Root.choose(options.root), PROGRAM, shadow=False)


def _cluster(options: argparse.Namespace) -> bytes:
    return _source(options).read()


def _refuse_existing(name: str, force: bool) -> None:
    if shadow_file(name).exists() and not force:
        raise ClientError(Exit.CANNOT_CREATE, f"shadow copy '{name}' already exists: ", "add --force to overwrite it")


def _require_force(options: argparse.Namespace) -> None:
    if not options.force:
        effect = "--commit replaces the cluster's configuration" if options.commit else "--delete cannot be undone"
        raise ClientError(Exit.USAGE, f"{effect}: ", "add --force to confirm")


def _enter(name: str, options: argparse.Namespace, state: str = "is ready") -> Result:
    """Start a shell that uses the shadow copy. With --batch, XML or no terminal, return instructions instead."""
    heading = f"Shadow copy '{name}' {state}"
    if options.batch or options.output_as == "xml" or not sys.stdin.isatty():
        return _instruction([heading, "To make the tools work on it, run:", f"  CIB_shadow={name} ; export CIB_shadow"])
    shell = os.environ.get("SHELL") or "/bin/sh"
    print(heading, "Commands in this shell work on the copy. Leave it with Ctrl-D.", sep="\n", flush=True)
    return Result(code=subprocess.run([shell], env={**os.environ, "CIB_shadow": name}, check=False).returncode)


def _how_to_leave(name: str) -> list[str]:
    if os.environ.get("CIB_shadow") in (name, None, ""):
        return ["To work on the cluster again, run:", "  unset CIB_shadow"]
    return []


def _instruction(lines: Sequence[str]) -> Result:
    return Result(lines, [text_element("instruction", "\n".join(lines))])


COMMANDS: dict[str, Callable[[argparse.Namespace], Result]] = {
    "which": which,
    "file": show_file,
    "display": display,
    "edit": edit,
    "diff": diff,
    "create": create,
    "create_empty": create_empty,
    "reset": reset,
    "commit": commit,
    "delete": delete,
    "switch": switch,
}
