# SPDX-License-Identifier: GPL-2.0-or-later
"""Scenario files: an operator's commands, each block followed by the trace that the cluster must produce.

Blocks are separated by blank lines. A block has commands, a line of four dashes, and the trace: all log lines of level
notice and above, and all actions of agents, fence devices and power, with the virtual time in seconds. Lines that begin
with # are comments. Indented lines continue a command.

    # The node that runs the service loses power: it is fenced, then the service runs elsewhere.
    cluster 3
    start n1 n2 n3
    configure
      primitive web ocf:heartbeat:Dummy op monitor interval=10s
    run until idle
    ----
        0.000 n1           power    on
    ...

The trace must match exactly. HA_UPDATE_GOLDEN=1 rewrites it; review the difference before committing it.

Prior art: etcd's raft interaction tests (datadriven), Proxmox's ha-tester.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path

from msgspec import Struct

from ha.attrd.msg import UpdateAttribute, Updated
from ha.cib.msg import Write
from ha.sim.agents import Misbehaviour
from ha.sim.cluster import Cluster, NotIdle, OperatorError
from ha.sim.configuration import ConfigurationError, to_xml
from ha.sim.corosync_guarantees import NoOutdatedQuorum
from ha.sim.guarantees import EqualCibs, NoRestarts, OneQuorum, SingleInstance
from ha.sim.host import Slowness
from ha.sim.power import SwitchFault
from ha.sim.programs import Program
from ha.sim.register import Register
from ha.sim.remote.hosts import RemoteHost, add_guest, add_remote_host
from ha.sim.rings.service import corosync_of
from ha.sim.world import Violation, World

DIVIDER = "----"
MAX_SCENARIO_BYTES = 1_000_000
MAX_NODES = 128
DEFAULT_SEED = 1
OPERATION = "(?P<operation>start|stop|monitor|promote|demote|notify|migrate_to|migrate_from)"


class ScenarioError(Exception):
    """A scenario is invalid, an `expect` has failed, or a guarantee was violated."""


class Block(Struct):
    """One block of a scenario file."""

    number: int
    lines: list[str]
    """The commands and comments, as written."""
    expected: list[str] | None = None
    """The trace after the divider, or None if the block has none yet."""
    actual: list[str] = []

    def commands(self) -> list[list[str]]:
        """Return each command as a list of its first line and its continuation lines."""
        commands: list[list[str]] = []
        for line in self.lines:
            if line.startswith("#"):
                continue
            if line[0].isspace():
                if not commands:
                    raise ScenarioError(f"line {self.number}: begins with a continuation")
                commands[-1].append(line.strip())
            else:
                commands.append([line.strip()])
        return commands


def parse(text: str) -> list[Block]:
    if len(text) > MAX_SCENARIO_BYTES:
        raise ScenarioError(f"longer than {MAX_SCENARIO_BYTES} characters")
    blocks: list[Block] = []
    block: Block | None = None
    for number, line in enumerate(text.splitlines(), start=1):
        line = line.rstrip()
        if not line:
            block = None
            continue
        if block is None:
            block = Block(number, [])
            blocks.append(block)
        if line == DIVIDER:
            block.expected = []
        elif block.expected is not None:
            block.expected.append(line)
        else:
            block.lines.append(line)
    return blocks


def printed(blocks: list[Block]) -> str:
    """Return the text of the scenario file, with the actual traces in place of the expected ones."""
    parts: list[str] = []
    for block in blocks:
        lines = list(block.lines)
        if block.commands():
            lines += [DIVIDER, *block.actual]
        parts.append("\n".join(lines) + "\n")
    return "\n".join(parts)


class Outcome(Struct):
    blocks: list[Block]
    fingerprint: str

    @property
    def differences(self) -> list[str]:
        """The first differing line of each block whose trace is not as expected."""
        found: list[str] = []
        for block in self.blocks:
            if block.commands() and block.actual != block.expected:
                found.append(f"block at line {block.number}: " + _first_difference(block.expected or [], block.actual))
        return found


def _first_difference(expected: list[str], actual: list[str]) -> str:
    for before, after in zip(expected, actual, strict=False):
        if before != after:
            return f"expected {before!r}, happened {after!r}"
    if len(expected) > len(actual):
        return f"expected also {expected[len(actual)]!r}"
    return f"happened also {actual[len(expected)]!r}"


class Scenario:
    """Runs the commands of one scenario file. `make_world` takes the node names, the options and the seed."""

    def __init__(self, make_world: Callable[[list[str], dict[str, str], int], World], folder: Path) -> None:
        self.make_world = make_world
        self.folder = folder
        self._cluster: Cluster | None = None
        self._shown = 0
        self._left_out = False

    @property
    def cluster(self) -> Cluster:
        if self._cluster is None:
            raise ScenarioError("the first command must be `cluster N`")
        return self._cluster

    @property
    def world(self) -> World:
        return self.cluster.world

    @property
    def trace(self) -> list[str]:
        """The whole trace so far, with its info and debug lines."""
        return [str(line) for line in self.world.trace] if self._cluster else []

    def run(self, text: str) -> Outcome:
        blocks = parse(text)
        for block in blocks:
            for command in block.commands():
                self._carry_out(command)
                block.actual += self._new_lines()
                if self._left_out:
                    block.actual = [f"    ({len(block.actual)} lines left out)"]
                    self._left_out = False
        return Outcome(blocks, self.world.fingerprint if self._cluster else "")

    def _new_lines(self) -> list[str]:
        lines = [str(line).rstrip() for line in self.world.lines()]
        new = lines[self._shown :]
        self._shown = len(lines)
        return new

    def leave_out(self) -> None:
        """Replace this block's trace so far by its line count, because another scenario already covers it."""
        self._left_out = True

    def _carry_out(self, command: list[str]) -> None:
        for pattern, act in _VERBS:
            match = re.fullmatch(pattern, command[0])
            if match:
                self._guarded(act, match, command)
                return
        raise ScenarioError(f"unknown command {command[0]!r}; see docs/internals/simulator.md")

    def _guarded(self, act: Act, match: re.Match[str], command: list[str]) -> None:
        try:
            act(self, match, command[1:])
        except (OperatorError, NotIdle, ConfigurationError) as error:
            if self._cluster is None:
                raise ScenarioError(f"{command[0]!r}: {error}") from error
            self.world.log("operator", "operator", f"{command[0]}: {error}")
        except Violation as violation:
            self.world.log("operator", "violation", str(violation))
            raise ScenarioError(f"{command[0]!r}: {violation}") from violation

    def note(self, text: str) -> None:
        self.world.log("operator", "operator", text)


Act = Callable[[Scenario, re.Match[str], list[str]], None]
_VERBS: list[tuple[str, Act]] = []


def verb(pattern: str) -> Callable[[Act], Act]:
    def register(act: Act) -> Act:
        _VERBS.append((pattern, act))
        return act

    return register


# Building ------------------------------------------------------------------------------------------------------------


@verb(r"cluster (?P<count>\d+)(?P<options>( [\w-]+=\S+)*)")
def _cluster(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    count = int(match["count"])
    if not 1 <= count <= MAX_NODES or scenario._cluster is not None:
        raise ScenarioError(f"a scenario needs exactly one `cluster` command, with 1 to {MAX_NODES} nodes")
    options = dict(word.split("=", 1) for word in match["options"].split())
    names = [f"n{number}" for number in range(1, count + 1)]
    seed = int(options.pop("seed", DEFAULT_SEED))
    scenario._cluster = Cluster(scenario.make_world(names, options, seed))


@verb(r"start (?!.* (?:corosync|remoted)$)(?P<nodes>[\w ]+)")
def _start(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    scenario.cluster.start(match["nodes"].split())


@verb(r"configure(?: (?P<file>\S+))?(?: on (?P<node>\w+))?(?P<no_wait> without waiting)?")
def _configure(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    entry_node = _entry_node(scenario, match["node"])
    if match["file"]:
        xml = (scenario.folder / match["file"]).read_text(encoding="utf-8")
    elif more and more[0].startswith("<"):
        xml = "".join(more)
    else:
        ids = scenario.cluster.node_ids(entry_node) if any(line.startswith("node ") for line in more) else {}
        xml = to_xml(more, ids)
    if match["no_wait"]:
        scenario.note(f"configure on {entry_node}")
        Program("operator", scenario.cluster.process(entry_node, "cib"), lambda _: None).send(
            scenario.cluster.merging(xml)
        )
    else:
        scenario.cluster.configure(entry_node, xml)


@verb(r"delete (?P<xpath>\S+)(?: on (?P<node>\w+))?")
def _delete(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    write = Write(request_id=scenario.cluster.request_id(), operation="delete", xpath=match["xpath"])
    scenario.cluster.write(_entry_node(scenario, match["node"]), write)


@verb(r"set (?P<name>[^\s=]+)=(?P<value>\S+) on (?P<node>\w+)")
def _set(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    if isinstance(host := scenario.cluster.computer(match["node"]), RemoteHost):
        host.set_attribute(match["name"], match["value"])
        return
    update = UpdateAttribute(request_id=scenario.cluster.request_id(), name=match["name"], value=match["value"])
    scenario.cluster.ask(match["node"], "attrd", update, Updated)


def _entry_node(scenario: Scenario, node: str | None) -> str:
    """Return the node through which to change the CIB: the named one, or else the first that is on."""
    powered = scenario.cluster.powered()
    if not powered and node is None:
        raise OperatorError("no node is on")
    return node or powered[0].name


# Time ----------------------------------------------------------------------------------------------------------------


@verb(r"run until idle(?P<quietly> quietly)?")
def _run_until_idle(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    scenario.cluster.run_until_idle()
    if match["quietly"]:
        scenario.leave_out()


@verb(r"run (?P<amount>[\d.]+) (?P<unit>ms|s|min)")
def _run(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    factor = {"ms": 1, "s": 1000, "min": 60_000}[match["unit"]]
    scenario.world.run_for(round(float(match["amount"]) * factor))


# Faults --------------------------------------------------------------------------------------------------------------


@verb(r"power off (?P<nodes>[\w ]+)")
def _power_off(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    for name in match["nodes"].split():
        scenario.cluster.power_off(name)


@verb(r"shut down (?P<node>\w+)")
def _shut_down(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    scenario.note(f"shut down {match['node']}")
    scenario.cluster.shut_down(match["node"])


@verb(r"end workers of (?P<node>\w+)")
def _end_workers(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    scenario.note(f"end the workers of {match['node']}")
    scenario.cluster.end_workers(match["node"])


@verb(r"bring back workers of (?P<node>\w+)")
def _start_workers(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    scenario.cluster.start_workers(match["node"])


@verb(r"(?P<change>add|delete) node (?P<node>\w+) on (?P<at>\w+)")
def _change_nodes(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    answer = scenario.cluster.change_nodes(match["change"], match["node"], match["at"])
    scenario.note(f"{match['change']} node {match['node']}: {answer}")


@verb(r"go on without (?P<nodes>[\w ]+) on (?P<at>\w+)")
def _go_on_without(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    answer = scenario.cluster.go_on_without(match["nodes"].split(), match["at"])
    scenario.note(f"go on without {match['nodes']}: {answer}")


@verb(r"disk of (?P<node>\w+) (?P<what>is full|has room)")
def _disk(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    scenario.cluster.fill_disk(match["node"], full=match["what"] == "is full")


@verb(r"(?P<what>pause|resume) (?P<node>\w+)")
def _pause(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    node = scenario.cluster.computer(match["node"])
    if match["what"] == "pause":
        node.pause()
    else:
        node.resume()


@verb(r"cut (?P<one>\w+) (?P<arrow>-> )?(?P<other>\w+)(?: on (?P<medium>.+))?")
def _cut(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    scenario.cluster.cut(match["one"], match["other"], both_ways=match["arrow"] is None, medium=match["medium"] or "")


@verb(r"heal")
def _heal(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    scenario.cluster.heal()


@verb(r"tie-breaker is unreachable for (?P<nodes>[\w ]+)")
@verb(r"qnetd is (?:reachable|unreachable for (?P<nodes>[\w ]+))")
def _cut_off_register(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    scenario.world.register.unreachable = {scenario.cluster.node(name).name for name in (match["nodes"] or "").split()}


@verb(r"tie-breaker is replaced")
def _replace_register(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    scenario.note("the tie-breaker is replaced by an empty one")
    scenario.world.register = Register()


@verb(r"(?P<what>allow|forbid) (?P<subject>split brain|restarts)")
def _allow(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    is_about_restarts = match["subject"] == "restarts"
    checkers = (NoRestarts,) if is_about_restarts else (SingleInstance, OneQuorum, EqualCibs, NoOutdatedQuorum)
    for watcher in scenario.world.watchers:
        if isinstance(watcher, checkers):
            watcher.armed = match["what"] == "forbid"


@verb(r"loss (?P<share>[\d.]+)%")
def _loss(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    scenario.world.network.quality.loss = float(match["share"]) / 100


@verb(r"(?P<what>kill|restart|freeze|thaw) (?P<node>\w+) (?!corosync$|remoted$)(?P<worker>\w+)")
def _signal(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    getattr(scenario.cluster, match["what"])(match["node"], match["worker"])


@verb(r"slow (?P<node>\w+) (?P<worker>\w+) to (?P<step>\d+) us a step(?: and (?P<effect>\d+) us an effect)?")
def _slow_worker(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    scenario.cluster.slow_down(match["node"], match["worker"], Slowness(int(match["step"]), int(match["effect"] or 0)))


@verb(r"rmd of (?P<node>\w+) gives (?P<worker>\w+) up")
def _give_up(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    process = scenario.cluster.process(match["node"], match["worker"])
    scenario.cluster.node(match["node"]).supervisor.give_up(process)


@verb(r"crash (?P<node>\w+) (?P<worker>\w+) after (?P<effects>\d+) effects")
def _crash(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    scenario.cluster.crash(match["node"], match["worker"], int(match["effects"]))


@verb(r"clock of (?P<node>\w+) is off by (?P<skew>-?\d+) s")
def _skew(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    scenario.cluster.node(match["node"]).set_clock(int(match["skew"]) * 1000)


# Corosync ------------------------------------------------------------------------------------------------------------


@verb(r"(?P<what>kill|stop|start|restart|freeze|thaw|ask to stop) (?P<node>\w+) corosync")
def _signal_corosync(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    for action in ("stop", "start") if match["what"] == "restart" else (match["what"].replace(" ", "_"),):
        getattr(corosync_of(scenario.world), action)(match["node"])


@verb(r"boot (?P<nodes>[\w ]+) without workers")
def _boot_without_workers(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    scenario.cluster.start(match["nodes"].split(), starts_workers=False)


@verb(r"expect corosync (?P<verdict>with|without) quorum on (?P<nodes>[\w ]+)")
def _expect_corosync_quorum(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    for name in match["nodes"].split():
        if corosync_of(scenario.world).is_quorate(name) != (match["verdict"] == "with"):
            raise ScenarioError(f"corosync on {name} is not {match['verdict']} quorum")


# Remote nodes --------------------------------------------------------------------------------------------------------


@verb(r"remote hosts? (?P<names>[\w ]+)")
def _remote_hosts(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    for name in match["names"].split():
        add_remote_host(scenario.world, name)


@verb(r"guest (?P<name>[\w-]+) in (?P<resource>[\w.-]+)(?: at (?P<address>\S+))?")
def _guest(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    add_guest(scenario.world, match["name"], match["resource"], match["address"] or "")


@verb(r"(?P<what>kill|stop|start|freeze|thaw) (?P<node>[\w-]+) remoted")
def _signal_remoted(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    host = scenario.cluster.computer(match["node"])
    if not isinstance(host, RemoteHost) or not host.powered:
        raise OperatorError(f"{host.name} is a cluster node, or is off")
    host.signal(match["what"])


@verb(r"expect connection to (?P<name>[\w-]+) from (?P<nodes>[\w ]+)")
def _expect_connection(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    host = scenario.cluster.computer(match["name"])
    actual = " ".join(host.connection_hosts() if isinstance(host, RemoteHost) else ()) or "nowhere"
    if actual != match["nodes"]:
        raise ScenarioError(f"{host.name} has a connection from {actual}, not from {match['nodes']}")


# Agents and fence devices --------------------------------------------------------------------------------------------


@verb(r"agent (?P<resource>[\w.-]+) (?P<kind>fails|hangs|lies)"
      rf" on {OPERATION}"
      r"(?: on (?P<node>[\w-]+))?(?: with rc (?P<rc>\d+))?(?P<once> once)?")  # fmt: skip
def _agent(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    scenario.cluster.misbehave(
        Misbehaviour(
            match["kind"],  # type: ignore[arg-type]
            match["resource"],
            match["operation"],
            match["node"] or "",
            rc=int(match["rc"] or 1),
            count=1 if match["once"] else None,
        )
    )


@verb(rf"agent (?P<resource>[\w.-]+) takes (?P<extra>\d+) s longer to {OPERATION}")
def _slow_agent(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    rule = Misbehaviour("slow", match["resource"], match["operation"], extra_ms=int(match["extra"]) * 1000)
    scenario.cluster.misbehave(rule)


@verb(r"(?P<resource>[\w.-]+) dies on (?P<node>\w+)")
def _dies(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    scenario.cluster.computer(match["node"]).agents.break_resource(match["resource"])


@verb(r"fence device (?P<kind>fails|hangs|lies)(?: for (?P<node>\w+))?(?P<once> once)?")
def _fence(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    fault = SwitchFault(match["kind"], match["node"] or "", count=1 if match["once"] else None)  # type: ignore[arg-type]
    scenario.cluster.break_switch(fault)


@verb(r"fence device tells (?P<extra>\d+) s late")
def _late_fence(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    scenario.cluster.break_switch(SwitchFault("late", extra_ms=int(match["extra"]) * 1000))


@verb(r"fence device takes (?P<extra>\d+) s longer")
def _slow_fence(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    scenario.cluster.break_switch(SwitchFault("slow", extra_ms=int(match["extra"]) * 1000))


@verb(r"(?P<what>fence|reboot) (?P<node>\w+) by hand on (?P<at>\w+)")
def _fence_by_hand(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    scenario.cluster.fence(match["node"], match["at"], "reboot" if match["what"] == "reboot" else "off")


@verb(r"refresh (?P<resource>[\w:-]+) on (?P<at>\w+)")
def _refresh(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    resource_id = "" if match["resource"] == "everything" else match["resource"]
    answer = scenario.cluster.clean_up(resource_id, match["at"], only_failed=False)
    scenario.note(f"refresh {match['resource']}: {answer}")


@verb(r"clean up (?P<resource>[\w:-]+) on (?P<at>\w+)")
def _clean_up(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    answer = scenario.cluster.clean_up(match["resource"], match["at"], only_failed=True)
    scenario.note(f"clean up {match['resource']}: {answer}")


@verb(r"repair")
def _repair(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    scenario.cluster.behave()


# Queries -------------------------------------------------------------------------------------------------------------


@verb(r"waits of (?P<node>\w+)")
def _waits(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    for wait in scenario.cluster.state(match["node"]).waits or ("nothing",):
        scenario.note(f"waits: {wait}")


@verb(r"where")
def _where(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    places = scenario.cluster.places()
    for resource_id, nodes in places.items():
        scenario.note(f"{resource_id} is on {' '.join(nodes)}")
    if not places:
        scenario.note("nothing runs")


@verb(r"expect (?P<resource>[\w.:-]+) on (?P<nodes>[\w -]+)")
def _expect(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    actual = scenario.cluster.places().get(match["resource"], [])
    if actual != match["nodes"].split():
        raise ScenarioError(f"{match['resource']} is on {' '.join(actual) or 'no node'}, not on {match['nodes']}")


@verb(r"expect (?P<resource>[\w.:-]+) once")
def _expect_once(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    actual = scenario.cluster.places().get(match["resource"], [])
    if len(actual) != 1:
        raise ScenarioError(f"{match['resource']} is on {' '.join(actual) or 'no node'}, not on one node")


@verb(r"expect one dc")
def _expect_one_dc(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    dcs = {scenario.cluster.state(node.name).dc or "none" for node in scenario.cluster.powered()}
    if len(dcs) != 1 or "none" in dcs:
        raise ScenarioError(f"the nodes do not agree on a DC: {', '.join(sorted(dcs))}")


@verb(r"expect (?P<resource>[\w.:-]+) nowhere")
def _expect_nowhere(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    actual = scenario.cluster.places().get(match["resource"], [])
    if actual:
        raise ScenarioError(f"{match['resource']} is on {' '.join(actual)}")


@verb(r"expect dc (?P<dc>\w+)(?: on (?P<nodes>[\w ]+))?")
def _expect_dc(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    names = match["nodes"].split() if match["nodes"] else [node.name for node in scenario.cluster.powered()]
    for name in names:
        dc = scenario.cluster.state(name).dc or "none"
        if dc != match["dc"]:
            raise ScenarioError(f"the DC is {dc} according to {name}, not {match['dc']}")


@verb(r"show (?P<xpath>\S+) on (?P<node>\w+)")
def _show(scenario: Scenario, match: re.Match[str], more: list[str]) -> None:
    answer = scenario.cluster.query(match["node"], match["xpath"])
    scenario.note(answer.xml if answer.rc == 0 else f"{answer.rc}: {answer.reason}")
