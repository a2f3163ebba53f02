# SPDX-License-Identifier: GPL-2.0-or-later
"""`crm_ticket`: show, grant, revoke and edit this site's tickets in a multi-site cluster.

Options, parsed output and exit codes are those of Pacemaker, which booth, crmsh and pcs rely on. Several --set-attr
options, each with its --attr-value, make one change of the CIB.
"""

from __future__ import annotations

import argparse
import re
import time
from collections.abc import Sequence

from lxml import etree

from ha.cib.language.tickets import ALL_STAMPS, binding_expiry, is_ticket, visible_state
from ha.cib.language.values import is_true
from ha.cib.language.xml_text import quoteattr
from ha.cib.model.tickets import states_in
from ha.cli.compat.tool_options import HIDDEN, ToolParser
from ha.cli.render import ticket_xml
from ha.cli.render.result import Result, add_version
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.cib import CibSource, catch_up, open_cib, write_or_fail
from ha.client.source.xml_input import parsed, read_file
from ha.lib.escaping import printable, printable_lines
from ha.root import Root

PROGRAM = "crm_ticket"
DATES = ("last-granted", "expires")
STATE_FIRST = ("granted", "standby", *DATES)
"""The ticket attributes that the cluster interprets, listed first. Others belong to the site's software, such as booth.
"""

GRANT_WARNING = """\
If another site holds '{ticket}', its resources would run at both sites, and crm_ticket cannot check that.
Make sure that no other site holds it, then repeat the command with --force."""
REVOKE_WARNING = """\
Revoking '{ticket}' applies the loss-policy of its constraints, which may fence nodes.
List them with --constraints, or stop the resources first with --standby. Then repeat the command with --force."""


class Change(argparse.Action):
    """Collects the requested changes of a ticket in command-line order, as (attribute, value or None to delete)."""

    def __call__(self, parser, namespace, values, option_string=None):  # type: ignore[no-untyped-def]
        if self.dest in ("set_attr", "attr_value"):  # either may come first
            setattr(namespace, self.dest, values)
            if namespace.set_attr is None or namespace.attr_value is None:
                return
            made = (namespace.set_attr, namespace.attr_value)
            namespace.set_attr = namespace.attr_value = None
        else:
            made = {"grant": ("granted", "true"), "revoke": ("granted", "false"), "standby": ("standby", "true"),
                    "activate": ("standby", "false"), "delete_attr": (values, None)}[self.dest]  # fmt: skip
        namespace.changes = [*(namespace.changes or ()), made]


def parser() -> ToolParser:
    p = ToolParser(PROGRAM, "Show and change the tickets of this site.",
                   ("queries", "commands", "advanced", "additional", "deprecated", "output"))  # fmt: skip
    add_version(p)
    p.add_root()
    p.set_defaults(changes=None)
    p.add_argument("-t", "--ticket", metavar="ID")
    for short, name, text in (
        ("-l", "info", "show the tickets and their state"),
        ("-L", "details", "show the tickets with all attributes"),
        ("-w", "raw", "their ids"),
        ("-q", "query-xml", "show the tickets as XML"),
        ("-c", "constraints", "show the constraints that depend on the tickets"),
    ):
        p.add_command(name, short, f"--{name}", help=text)
    p.add_command("get-attr", "-G", "--get-attr", metavar="ATTRIBUTE", help="print one attribute of --ticket")
    p.add_command("cleanup", "-C", "--cleanup", help="delete the state of --ticket")
    p.add_argument("-x", "--xml-file", help=HIDDEN)
    p.add_argument(
        "-d", "--default", metavar="VALUE", help="the value that --get-attr prints if the attribute is not set"
    )
    change = p.add_argument_group("change --ticket")
    for short, name, text in (
        ("-g", "grant", "grant the ticket to this site (needs --force)"),
        ("-r", "revoke", "revoke the ticket from this site (needs --force)"),
        ("-s", "standby", "put the ticket in standby: its resources stop cleanly"),
        ("-a", "activate", "take the ticket out of standby"),
    ):
        change.add_argument(short, f"--{name}", action=Change, nargs=0, help=text)
    change.add_argument("-S", "--set-attr", action=Change, metavar="ATTRIBUTE", help="needs --attr-value")
    change.add_argument("-v", "--attr-value", action=Change, metavar="VALUE")
    change.add_argument("-D", "--delete-attr", action=Change, metavar="ATTRIBUTE")
    change.add_argument("-f", "--force", action="store_true")
    for short, name in (("-n", "set-name"), ("-i", "nvpair")):
        p.add_argument(short, f"--{name}", help=HIDDEN)
    p.add_argument("-Q", "--quiet", action="store_true", help="print only the value (always the case)")
    p.add_argument("-V", "--verbose", action="count", default=0)
    p.add_output()
    return p


def main(argv: Sequence[str] | None = None) -> int:
    return parser().run(_run, argv)


def _run(options: argparse.Namespace) -> Result:
    _check(options)
    if options.xml_file and not options.changes and options.command != "cleanup":
        return query(parsed(read_file(options.xml_file), comments=False), options)
    root = Root.choose(options.root)
    if options.command == "cleanup" or any(value is None for _, value in options.changes or ()):
        catch_up(root, PROGRAM)  # the other changes are always written, and a revocation must not wait
    return run_command(open_cib(root, PROGRAM), options, int(time.time()))


def run_command(cib: CibSource, options: argparse.Namespace, now: int) -> Result:
    root = parsed(cib.read(), comments=False)
    if options.changes:
        return change(cib, root, options, now)
    return cleanup(cib, root, options) if options.command == "cleanup" else query(root, options)


def _needs_force(options: argparse.Namespace, reason: str, advice: str) -> Result:
    errors = [reason, advice] if options.output_as == "xml" else [reason]
    return Result([printable_lines(advice)], code=Exit.NO_PRIVILEGE, errors=errors)


def _check(options: argparse.Namespace) -> None:
    if options.set_attr is not None:
        raise ClientError(Exit.USAGE, f"--set-attr {options.set_attr} needs --attr-value")
    if options.attr_value is not None:
        raise ClientError(Exit.USAGE, "--attr-value needs --set-attr")
    for name, _ in options.changes or ():
        if name == "id" or not re.fullmatch(r"[^\W\d][\w.-]*", name):
            raise ClientError(Exit.USAGE, f"invalid attribute name {name!r}: expected an XML name other than id")
    if not options.command and not options.changes:
        raise ClientError(Exit.USAGE, "give a command, such as --info or --grant", "see --help")
    if (options.changes or options.command == "cleanup") and not options.ticket:
        raise ClientError(Exit.USAGE, "name the ticket with --ticket")
    if options.command == "get-attr" and options.ticket is None:
        raise ClientError(Exit.NO_SUCH_OBJECT, "name the ticket with --ticket")


def query(root: etree._Element, options: argparse.Namespace) -> Result:
    if options.command == "get-attr":
        return get_attribute(root, options)
    if options.command == "constraints":
        return constraints(root, options)
    if options.command == "query-xml":
        return query_xml(root, options)
    return listing(root, options)


def constraints(root: etree._Element, options: argparse.Namespace) -> Result:
    """Show one constraint bare, and several inside <xpath-query>."""
    found = [c for c in root.iterfind("configuration/constraints/rsc_ticket") if _is_selected(c.get("ticket"), options)]
    if not found:
        raise ClientError(Exit.NO_SUCH_OBJECT, f"no constraint depends on {options.ticket or 'a ticket'}")
    several = etree.Element("xpath-query")
    several.extend(found)
    shown = found[0] if len(found) == 1 else several
    return Result(_titled("Constraints XML:", shown), ticket_xml.constraints(found))


def _titled(title: str, element: etree._Element) -> list[str]:
    """Return an element as text below a title. booth skips exactly two lines before the XML."""
    return [title, "", etree.tostring(element, encoding="unicode", with_tail=False, pretty_print=True).rstrip("\n")]


def _is_selected(ticket: str | None, options: argparse.Namespace) -> bool:
    return options.ticket in (None, ticket)


def states(root: etree._Element) -> dict[str, dict[str, str]]:
    """Return the attributes of each ticket, by ticket id. A ticket that only a constraint names has no attributes."""
    found = {name: visible_state(state) for name, state in states_in(root).items() if is_ticket(name)}
    for constraint in root.iterfind("configuration/constraints/rsc_ticket"):
        found.setdefault(str(constraint.get("ticket")), {})
    return found


def listing(root: etree._Element, options: argparse.Namespace) -> Result:
    found = {ticket: state for ticket, state in states(root).items() if _is_selected(ticket, options)}
    if options.ticket is not None and not found:
        raise ClientError(Exit.NO_SUCH_OBJECT, f"ticket '{options.ticket}' is not in the CIB")
    lines = [_line(ticket, state, details=options.command == "details") for ticket, state in found.items()]
    return Result(list(found) if options.command == "raw" else lines, [ticket_xml.listing(found)])


def _line(ticket: str, state: dict[str, str], *, details: bool) -> str:
    granted = "granted" if is_true(state.get("granted")) else "revoked"
    standby = "[standby]" if is_true(state.get("standby")) else ""
    line = f"{printable(ticket)}\t{granted} {standby:<9}"
    if not details:
        date = state.get("last-granted")
        return line if date is None else f"{line} last-granted={_shown('last-granted', date)}"
    names = [name for name in STATE_FIRST if name in state] + [name for name in state if name not in STATE_FIRST]
    return line + (f" ({', '.join(f'{name}={_shown(name, state[name])}' for name in names)})" if names else "")


def _shown(name: str, value: str) -> str:
    date = ticket_xml.date_of(value) if name in DATES else None
    return f"'{date}'" if date else printable(value)


def query_xml(root: etree._Element, options: argparse.Namespace) -> Result:
    path = "status/tickets" + ("" if options.ticket is None else f"/ticket_state[@id={_literal(options.ticket)}]")
    found = root.find(path)
    if found is None:
        raise ClientError(Exit.NO_SUCH_OBJECT, "the CIB has no state for this ticket")
    etree.strip_attributes(found, *ALL_STAMPS)  # booth would load them as the site's attributes
    stored = {name: visible_state(state) for name, state in states_in(root).items() if is_ticket(name)}
    selected = {name: state for name, state in stored.items() if _is_selected(name, options)}
    return Result(_titled("State XML:", found), [ticket_xml.stored_states(selected)])


def _literal(text: str) -> str:
    if "'" in text or '"' in text:
        raise ClientError(Exit.USAGE, f"invalid ticket id {text!r}: expected a name without quotes")
    return f"'{text}'"


def get_attribute(root: etree._Element, options: argparse.Namespace) -> Result:
    value = states(root).get(options.ticket, {}).get(options.operand, options.default)
    if value is None:
        return Result(code=Exit.NO_SUCH_OBJECT)
    return Result([value], [ticket_xml.attribute(options.ticket, options.operand, value)])


def change(cib: CibSource, root: etree._Element, options: argparse.Namespace, now: int) -> Result:
    """Apply all requested changes of a ticket in one CIB write. Granting and revoking need --force.

    Only a deletion writes the whole state. Repeating `granted` from this node's copy could undo a revocation.
    """
    state, named = states(root).get(options.ticket, {}), {name for name, _ in options.changes}
    was_granted, changes = is_true(state.get("granted")), list(options.changes)
    expires_s = binding_expiry(states_in(root).get(options.ticket, {}))
    is_grant = is_true(dict(changes).get("granted"))
    if is_grant and "expires" not in named and expires_s is not None and expires_s <= now:
        changes.append(("expires", None))  # it belongs to an earlier grant, and would leave this one without effect
    for name, value in changes:
        if name == "granted" and not options.force:
            warning = GRANT_WARNING if is_true(value) else REVOKE_WARNING
            advice = warning.format(ticket=options.ticket)
            return _needs_force(options, "granting or revoking a ticket needs --force", advice)
        if value is None:
            state.pop(name, None)
        else:
            state[name] = value
    if is_true(state.get("granted")) and not was_granted:
        state["last-granted"] = str(now)
        named.add("last-granted")
    if _has_state(root, options.ticket) and any(value is None for _, value in changes):
        write_or_fail(cib, "replace", scope="status", xml=_element(options.ticket, state))
    elif changed := {name: value for name, value in state.items() if name in named}:
        xml = f"<status><tickets>{_element(options.ticket, changed)}</tickets></status>"
        write_or_fail(cib, "modify", scope="status", xml=xml)
    return Result()


def cleanup(cib: CibSource, root: etree._Element, options: argparse.Namespace) -> Result:
    known = states(root)
    if options.ticket not in known and not options.force:
        raise ClientError(Exit.NO_SUCH_OBJECT, f"ticket '{options.ticket}' is not in the CIB")
    if is_true(known.get(options.ticket, {}).get("granted")) and not options.force:
        return _needs_force(
            options, "the ticket is granted, so its state was not deleted",
            f"Cleaning up '{options.ticket}' can trigger its loss-policy while it is granted: revoke it, or --force",
        )  # fmt: skip
    if not _has_state(root, options.ticket):
        return Result()
    write_or_fail(cib, "delete", scope="status", xml=f"<ticket_state id={quoteattr(options.ticket)}/>")
    return Result([f"Deleted the state of ticket {options.ticket}"])


def _has_state(root: etree._Element, ticket: str) -> bool:
    return root.find(f"status/tickets/ticket_state[@id={_literal(ticket)}]") is not None


def _element(ticket: str, state: dict[str, str]) -> str:
    attributes = "".join(f" {name}={quoteattr(value)}" for name, value in state.items())
    return f"<ticket_state id={quoteattr(ticket)}{attributes}/>"
