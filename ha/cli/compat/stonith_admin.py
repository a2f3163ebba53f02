# SPDX-License-Identifier: GPL-2.0-or-later
"""`stonith_admin`: query fence devices, fence a node manually, and show the fencing history.

Options and the output that clients parse are those of Pacemaker 2.1: `-L` ends in "N fence devices found".
"""

from __future__ import annotations

import argparse
import contextlib
import math
import os
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from subprocess import CompletedProcess
from typing import TypeVar

from lxml import etree

from ha import __version__
from ha.cib.language.node_names import node_key
from ha.cib.language.xml_text import as_xml
from ha.cli.compat.tool_options import ToolParser, duration_or_none, exit_code_of
from ha.cli.render.xml_result import XmlResult
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.fence_state.history import append_events, moment
from ha.client.fencing.requests import confirm, fence, history
from ha.client.source.cib import open_cib
from ha.client.source.cluster_layer import is_corosync, node_ids
from ha.client.source.durations import DurationError, parse_duration
from ha.client.source.nodes import node_entries
from ha.client.source.workers import ask, require_running_cluster
from ha.lib.environment.passing import passable_environment
from ha.lib.escaping import printable, printable_lines
from ha.lib.fence_packages import with_package
from ha.lib.machine import Message
from ha.lrm.msg import GetMetadata, Metadata
from ha.root import Root, RootError
from ha.runner.places import AgentPlaces, agent_environment, find, list_agents
from ha.stonith.io.plugins import list_external
from ha.stonith.model.agent_metadata import MetadataError, for_configuration, parse_metadata
from ha.stonith.model.device import AgentCapabilities, Device
from ha.stonith.msg import (
    DeviceMonitored,
    Devices,
    FenceAction,
    FenceEvent,
    FencingStatus,
    GetFencingStatus,
    ListDevices,
    MonitorDevice,
)

T = TypeVar("T")

PROGRAM = "stonith_admin"
DEFAULT_TIMEOUT_S = 120
MAX_TIMEOUT_S = 86_400
VALIDATE_TIMEOUT_S = 60
ANY_TARGET = "node1"
"""The target with which a device that lists no nodes is validated, as in Pacemaker."""
ACTIONS: dict[str, FenceAction] = {"fence": "off", "reboot": "reboot", "unfence": "on"}
DEFINITIONS = {
    "register": "devices are resources of class stonith: use ha fencing add, or pcs stonith create",
    "deregister": "devices are resources of class stonith: use ha fencing delete, or pcs stonith delete",
    "register_level": "levels are part of the configuration: use ha fencing level, or pcs stonith level add",
    "deregister_level": "levels are part of the configuration: use ha fencing level NODE LEVEL --delete, "
    "or pcs stonith level remove",
}
ACTION_VERBS = {"off": "turn off", "on": "turn on", "reboot": "reboot"}


def parser() -> argparse.ArgumentParser:
    parser = ToolParser(PROGRAM, "Query fence devices, fence nodes manually, and show the fencing history.",
                        ("output", "definition", "queries", "fence", "additional"), add_help=False)  # fmt: skip
    parser.add_argument("--help", action="help", help="show this help")
    parser.add_argument("--version", "-$", action="version", version=f"Heartbeat {__version__}")
    parser.add_root()
    queries = parser.add_argument_group("queries")
    queries.add_argument("-L", "--list-registered", action="store_true", help="list all configured devices")
    queries.add_argument("-l", "--list", metavar="HOST", type=node_key, help="devices that can fence HOST")
    queries.add_argument("-s", "--list-targets", metavar="DEVICE", help="nodes that DEVICE can fence")
    queries.add_argument("-Q", "--query", metavar="DEVICE", help="check from this node that DEVICE responds")
    queries.add_argument("-I", "--list-installed", action="store_true", help="fence agents on this machine")
    queries.add_argument("-M", "--metadata", action="store_true", help="an agent's meta-data; needs --agent")
    queries.add_argument(
        "-H", "--history", metavar="NODE", help="fencing history of NODE ('*': all nodes), newest last"
    )
    queries.add_argument("-h", "--last", metavar="NODE", help="when NODE was last fenced")
    queries.add_argument("-K", "--validate", action="store_true", help="check a device's options; needs --agent")
    fencing = parser.add_argument_group("fencing")
    fencing.add_argument("-F", "--fence", metavar="HOST", type=node_key, help="power off HOST")
    fencing.add_argument("-B", "--reboot", metavar="HOST", type=node_key, help="power-cycle HOST")
    fencing.add_argument("-U", "--unfence", metavar="HOST", type=node_key, help="unfence (power on) HOST")
    fencing.add_argument("-C", "--confirm", metavar="HOST", type=node_key, help="confirm that HOST is safely down")
    definition = parser.add_argument_group(
        "definition",
        "Devices and levels are part of the configuration. These options only name the command to use instead.",
    )
    definition.add_argument("-R", "--register", metavar="DEVICE")
    definition.add_argument("-D", "--deregister", metavar="DEVICE")
    definition.add_argument("-r", "--register-level", metavar="TARGET")
    definition.add_argument("-d", "--deregister-level", metavar="TARGET")
    more = parser.add_argument_group("additional options")
    more.add_argument("-a", "--agent", help="the fence agent, for --metadata and --validate")
    more.add_argument("-o", "--option", metavar="NAME=VALUE", action="append", default=[], help="for --validate")
    more.add_argument("-e", "--env-option", metavar="NAME", action="append", default=[],
                      help="with --validate: an option whose value is in OCF_RESKEY_NAME")  # fmt: skip
    more.add_argument(
        "-v", "--device", metavar="ID", action="append", default=[], help="with --validate: the device's id"
    )
    more.add_argument("-i", "--index", metavar="LEVEL", help=argparse.SUPPRESS)
    more.add_argument("-c", "--cleanup", action="store_true", help="with --history: delete the history")
    more.add_argument("-b", "--broadcast", action="store_true", help="no effect: every node has the whole history")
    more.add_argument(
        "-t", "--timeout", type=_seconds, default=DEFAULT_TIMEOUT_S, help="timeout in seconds (default: 120)"
    )
    more.add_argument(
        "-y", "--delay", type=_delay, default=0, help="seconds to wait before fencing; -1 for no delay at all"
    )
    more.add_argument(
        "--tolerance", type=_tolerance, default=0, help="do nothing if the node was fenced within this many seconds"
    )
    more.add_argument("-T", "--tag", default="", help="the requester's name in logs and history")
    more.add_argument("-n", "--as-node-id", action="store_true", help="with --last: NODE is an id")
    more.add_argument("-q", "--quiet", action="store_true", help="print values only")
    more.add_argument("-V", "--verbose", action="count", default=0, help="more detail")
    parser.add_output()
    return parser


def _seconds(text: str) -> int:
    try:
        seconds = parse_duration(text)
    except DurationError as error:
        raise argparse.ArgumentTypeError(f"invalid duration {text!r}: {error}") from error
    if seconds > MAX_TIMEOUT_S:
        raise argparse.ArgumentTypeError(f"invalid duration {text!r}: the limit is {MAX_TIMEOUT_S} s")
    return math.ceil(seconds)


def _tolerance(text: str) -> int:
    """Parse --tolerance into seconds. As in Pacemaker, an invalid value means none, so the node is fenced."""
    return math.ceil(duration_or_none(text) or 0)


def _delay(text: str) -> int:
    """Parse --delay into seconds. The value -1 turns off the delays of the devices."""
    return -1 if text == "-1" else _seconds(text)


def main(argv: Sequence[str] | None = None) -> int:
    options = parser().parse_args(argv)
    if options.output_to == "-":
        return _run(options, argv)
    try:
        with Path(options.output_to).open("w") as out, contextlib.redirect_stdout(out):
            return _run(options, argv)
    except OSError as problem:
        print(f"{PROGRAM}: {options.output_to}: {problem.strerror}", file=sys.stderr)
        return Exit.CANNOT_CREATE


def _run(options: argparse.Namespace, argv: Sequence[str] | None) -> int:
    request = [PROGRAM, *(argv if argv is not None else sys.argv[1:])]
    result = XmlResult(request) if options.output_as == "xml" else None
    code, error = 0, ""
    try:
        code = _Command(options, Root.choose(options.root), result).run()
    except (ClientError, RootError) as refusal:
        code, error = exit_code_of(refusal), str(refusal)
    if result is not None:
        print(result.finish(code, [error] if error else []), end="")
    elif error:
        print(printable(f"{PROGRAM}: {error}"), file=sys.stderr)
    return code


class _Command:
    """One run of stonith_admin. With XML output, `xml` is the element that collects the result."""

    def __init__(self, options: argparse.Namespace, root: Root, xml: XmlResult | None) -> None:
        self.options = options
        self.root = root
        self.program: str = options.tag or PROGRAM
        self.xml = xml

    def run(self) -> int:
        options = self.options
        for name, action in ACTIONS.items():
            if (target := getattr(options, name)) is not None:
                return self._fence(self._node(target), action)
        if options.confirm is not None:
            confirm(self.root, self._node(options.confirm), timeout_ms=options.timeout * 1000, program=self.program)
            return Exit.OK
        if options.list_registered:
            return self._list(None)
        if options.list is not None:
            return self._list(self._node(options.list))
        if options.list_installed:
            return self._installed()
        if options.list_targets is not None:
            return self._targets(options.list_targets)
        if options.query is not None:
            return self._query(options.query)
        if options.history is not None:
            return self._history(self._node(options.history))
        if options.last is not None:
            return self._last(options.last)
        if options.metadata or options.validate:
            if not options.agent:
                raise ClientError(Exit.USAGE, "name the fence agent with --agent")
            return self._metadata() if options.metadata else self._validate()
        for name, remedy in DEFINITIONS.items():
            if getattr(options, name) is not None:
                raise ClientError(Exit.UNIMPLEMENTED, f"--{name.replace('_', '-')}: {remedy}")
        raise ClientError(Exit.USAGE, "give a command, such as --list-registered or --history '*'", "see --help")

    def print_line(self, text: str) -> None:
        if self.options.output_as == "text":
            print(text)

    def _ask(self, kind: type[T], message_of: Callable[[str], Message], worker: str = "stonithd") -> T:
        """Send a request to a worker, and return its reply of type `kind`. `message_of` builds it from an id."""
        return ask(self.root, worker, kind, message_of, timeout_ms=self.options.timeout * 1000, program=self.program)

    # Fencing ---------------------------------------------------------------------------------------------------------

    def _fence(self, target: str, action: FenceAction) -> int:
        options = self.options
        require_running_cluster("fencing")  # also if --tolerance would skip it
        if options.tolerance and self._was_done(target, action, options.tolerance):
            return Exit.OK
        deadline = time.monotonic() + options.timeout + max(0, options.delay)
        try:
            fence(self.root, target, action, timeout_s=options.timeout, delay_s=options.delay, program=self.program)
        except ClientError as error:
            if error.code == Exit.ERROR and options.timeout and time.monotonic() >= deadline:
                raise ClientError(Exit.TIMEOUT, str(error)) from error
            raise
        return Exit.OK

    def _was_done(self, target: str, action: str, tolerance_s: int) -> bool:
        since = time.time() - tolerance_s
        return any(
            event.state == "success" and event.action == action and event.at_s >= since
            for event in self._events(target)
        )

    # Devices ---------------------------------------------------------------------------------------------------------

    def _list(self, target: str | None) -> int:
        """Print the devices that can fence `target`, or all for None."""
        devices: Sequence[str] = ()
        if target != "":  # stonithd takes "" for any node
            devices = self._ask(Devices, lambda number: ListDevices(request_id=number, target=target or "")).devices
        self._print_list(devices, "fence device", "Registered fence devices", "device")
        return Exit.OK

    def _targets(self, device: str) -> int:
        """Print the cluster's nodes that a device can fence."""

        def known(target: str) -> list[str]:
            return self._ask(Devices, lambda number: ListDevices(request_id=number, target=target)).devices

        if device not in known(""):
            raise ClientError(Exit.NO_SUCH_OBJECT, f"fence device {device} not found")
        nodes = [node.node for node in self._ask(FencingStatus, lambda n: GetFencingStatus(request_id=n)).nodes]
        self._print_list([node for node in nodes if device in known(node)], "fence target", "Fence Targets")
        return Exit.OK

    def _query(self, device: str) -> int:
        """Monitor a fence device from this node. Raises ClientError if that fails or times out."""
        answer = self._ask(DeviceMonitored, lambda number: MonitorDevice(request_id=number, device=device))
        if not answer.is_usable:
            raise ClientError(
                Exit.NO_SUCH_OBJECT, f"fence device {device} does not exist or may not be used from this node"
            )
        if answer.failure:
            raise ClientError(Exit.ERROR, f"{device}: monitor failed: {answer.failure}")
        return Exit.OK

    def _installed(self) -> int:
        """Print the installed fence agents, and the Linux-HA plug-ins if cluster-glue is installed."""
        agents = list_agents(AgentPlaces.choose(self.root).fence, prefix="fence_")
        self._print_list([*agents, *list_external(self.root)], "fence device", "Installed fence devices", "device")
        return Exit.OK

    def _print_list(self, names: Sequence[str], what: str, title: str, item: str = "") -> None:
        for name in names:
            self.print_line(name if self.options.quiet else f" {printable(name)}")
        if not self.options.quiet:
            self.print_line(f"{len(names) or 'No'} {what}{'' if len(names) == 1 else 's'} found")
        if self.xml is not None:
            listed = etree.SubElement(self.xml.root, "list", {"name": title, "count": str(len(names))})
            for name in names:
                etree.SubElement(listed, "item", {"name": item} if item else {}).text = name

    def _metadata(self) -> int:
        try:
            xml = self._metadata_from_executor()
        except ClientError as error:
            if error.code not in (Exit.NOT_CONNECTED, Exit.TIMEOUT, Exit.PROTOCOL):
                raise
            done = self._run_agent(["action=metadata"])
            if done.returncode != 0:
                raise ClientError(Exit.ERROR, f"{self.options.agent}: metadata failed: {done.stderr.strip()}") from None
            xml = done.stdout
        xml = for_configuration(xml)
        self.print_line(xml.rstrip("\n"))
        if self.xml is not None:
            etree.SubElement(self.xml.root, "metadata").text = as_xml(xml) if "]]>" in xml else etree.CDATA(as_xml(xml))
        return Exit.OK

    def _metadata_from_executor(self) -> str:
        agent = self.options.agent
        answer = self._ask(
            Metadata,
            lambda number: GetMetadata(request_id=number, agent_class="stonith", agent_type=agent),
            worker="lrmd",
        )
        if answer.rc == 5:
            raise ClientError(Exit.NOT_INSTALLED, with_package(f"{agent}: {answer.reason}", agent))
        if answer.rc != 0:
            raise ClientError(Exit.ERROR, f"{agent}: {answer.reason}")
        return answer.xml

    def _run_agent(self, lines: Sequence[str]) -> CompletedProcess[str]:
        """Run the fence agent with these lines as its input. This needs no cluster."""
        agent = self.options.agent
        path = find(AgentPlaces.choose(self.root).fence, agent)
        if path is None:
            text = f"fence agent {agent} is not installed on this machine"
            raise ClientError(Exit.NOT_INSTALLED, with_package(text, agent))
        try:
            return subprocess.run(
                [str(path)], input="\n".join([*lines, ""]), capture_output=True, text=True, errors="replace",
                check=False, timeout=VALIDATE_TIMEOUT_S,
                env=passable_environment(agent_environment(self.root, self.root.node_name())),
            )  # fmt: skip
        except subprocess.TimeoutExpired as error:
            raise ClientError(Exit.TIMEOUT, f"{agent} did not answer within {VALIDATE_TIMEOUT_S} s") from error

    def _validate(self) -> int:
        agent = self.options.agent
        asked = self.options.option + [
            f"{name}={os.environ.get(f'OCF_RESKEY_{name}', '')}" for name in self.options.env_option
        ]
        given = [option for option in asked if "=" in option and "\n" not in option]
        if given != asked:
            raise ClientError(Exit.USAGE, "invalid --option: expected NAME=VALUE on one line")
        done = self._run_agent(self._validation_input(dict(option.split("=", 1) for option in given)))
        valid = done.returncode == 0
        if not self.options.quiet:
            self.print_line(f"Validation of {agent} {'succeeded' if valid else 'failed'}")
            self.print_line(printable_lines(done.stdout + done.stderr).rstrip("\n"))
        if self.xml is not None:
            _validation(self.xml.root, agent, valid, done)
        return Exit.OK if valid else Exit.ERROR

    def _validation_input(self, parameters: dict[str, str]) -> list[str]:
        """Return the input that a fencing would have, with the action validate-all. Most agents require a target."""
        device = Device("validated", self.options.agent, parameters)
        try:
            described = parse_metadata(self._run_agent(["action=metadata"]).stdout.encode())
            capabilities = AgentCapabilities(frozenset(described.parameters), known=True)
        except MetadataError as error:
            print(printable(f"{PROGRAM}: {device.agent}: going on without metadata: {error}"), file=sys.stderr)
            capabilities = AgentCapabilities()
        options = device.options("validate-all", min(device.host_list, default=ANY_TARGET), capabilities)
        return [*(f"{name}={value}" for name, value in options.items()), "action=validate-all"]

    # History ---------------------------------------------------------------------------------------------------------

    def _events(self, target: str, *, forget: bool = False) -> list[FenceEvent]:
        if not target:  # an unset variable must not clean up the history of all nodes
            return []
        node = "" if target == "*" else target
        return history(self.root, node, forget=forget, timeout_ms=self.options.timeout * 1000, program=self.program)

    def _history(self, target: str) -> int:
        if self.options.cleanup:
            self._events(target, forget=True)
            self.print_line(
                f"cleaned up the fencing history of {'all nodes' if target == '*' else target} on every node"
            )
            return Exit.OK
        events = self._events(target)
        if not self.options.verbose and self.xml is None:
            events = [event for event in events if event.state == "success"][-1:]
        if self.options.quiet:
            for event in events:
                self.print_line(str(event.at_s))
            return Exit.OK
        for event in events:
            self.print_line(printable(_sentence(event)))
        self.print_line(f"{len(events) or 'No'} event{'' if len(events) == 1 else 's'} found")
        if self.xml is not None:
            listed = etree.SubElement(self.xml.root, "list", {"name": "Fencing history", "count": str(len(events))})
            append_events(listed, events)
        return Exit.OK

    def _last(self, target: str) -> int:
        name = self._name_for_id(target) if self.options.as_node_id else self._node(target)
        done = [event for event in self._events(name) if event.state == "success" and event.action != "on"]
        if not done:
            self.print_line(printable(f"Node {target} has never been fenced"))
            return Exit.OK
        self.print_line(printable(f"Node {target} last fenced at: {moment(done[-1].at_s)}"))
        if self.xml is not None:
            etree.SubElement(self.xml.root, "last-fenced", target=target, when=moment(done[-1].at_s))
        return Exit.OK

    def _node(self, given: str) -> str:
        """Return the node's name. On corosync, a number that is no node's name is a node id."""
        if not given.isdecimal() or not is_corosync(self.root):
            return given
        is_name = not self.options.as_node_id and given in node_ids(self.root, self.program)
        return given if is_name else self._name_for_id(given)

    def _name_for_id(self, node_id: str) -> str:
        if is_corosync(self.root):
            names = {str(number): name for name, number in node_ids(self.root, self.program).items()}
        else:
            names = {node.id: node.name for node in node_entries(open_cib(self.root, PROGRAM))}
        if node_id not in names:
            raise ClientError(Exit.NO_SUCH_OBJECT, f"no node has the id {node_id} (crm_node -l lists them)")
        return names[node_id]


def _sentence(event: FenceEvent) -> str:
    what = f"{ACTION_VERBS[event.action]} node {event.target} on behalf of {event.client} from {event.origin}"
    if event.state == "pending":
        return f"{event.executor or event.origin} wishes to {what}"
    if event.state == "failed":
        return f"{event.origin} failed to {what} at {moment(event.at_s)}: {event.reason}"
    by = f" (device {event.device})" if event.device else ""
    return f"{event.executor} was able to {what} at {moment(event.at_s)}{by}"


def _validation(root: etree._Element, agent: str, valid: bool, done: CompletedProcess[str]) -> None:
    element = etree.SubElement(root, "validate", {"agent": agent, "valid": "true" if valid else "false"})
    command = etree.SubElement(element, "command", {"code": str(done.returncode)})
    for source, text in (("stdout", done.stdout), ("stderr", done.stderr)):
        if text:
            clean = "".join(c if c.isprintable() or c in "\n\t" else "?" for c in text)
            etree.SubElement(command, "output", {"source": source}).text = clean


if __name__ == "__main__":
    sys.exit(main())
