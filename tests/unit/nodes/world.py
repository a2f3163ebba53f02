# SPDX-License-Identifier: GPL-2.0-or-later
"""Machines with real files and the real servers, behind a fake shell, and a model of the cluster that they form.

The model asserts at every step that no untested machine is a node outside standby, that no node is stopped while it may
run resources, and that corosync gets only reloads that it can apply.
"""

from __future__ import annotations

import functools
import shutil
import threading
from collections import defaultdict

from ha import node_config
from ha.admin import keys
from ha.admin.backup import node as backup
from ha.admin.backup import stored_state
from ha.admin.nodes import admission, node, reading
from ha.admin.nodes.adding import Addition
from ha.admin.nodes.creating import Creation
from ha.admin.nodes.facts import Facts
from ha.admin.nodes.removing import Removal
from ha.admin.nodes.replacing import Replacement
from ha.admin.rotation import node as rotation
from ha.admin.rotation.corosync import MESSAGES_PER_CHANGE, Corosync, Status
from ha.admin.services import Services
from ha.admin.setup import corosync, plan
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.proposals import Result
from ha.corosync.io import conf
from ha.heartbeat.model import authkeys
from ha.heartbeat.model.ha_cf_parser import parse
from ha.heartbeat.msg import NodeLine, Nodes
from ha.lib.environment.settings import standby_marker
from ha.root import Root
from ha.runner import secrets
from tests.unit.backup.machines import cib

TIMEOUT_S = 0.01
CIB = cib(resources="", status="")


class Interrupted(Exception):
    """The command has ended, by Ctrl-C or with its machine."""


@functools.cache
def keys_in(text):
    return authkeys.parse(text, "authkeys")


@functools.cache
def nodes_in(text):
    return parse(text, "ha.cf").nodes


def address_of(name):
    return f"192.0.2.{name[1:]}"


class Machine(Services):
    """Its services are a few flags, and a copy of the settings that they have loaded."""

    def __init__(self, world, name, folder, address):
        self.world, self.name, self.root, self.addresses = world, name, Root(str(folder)), [address]
        super().__init__(self.root)
        self.is_on, self.runs, self.units, self.loaded, self.corosync_key = True, False, set(), None, b""
        self.authkeys = self.root.authkeys
        self.boots, self.is_tested, self.changes, self.refuses_reload = 0, False, 0, False
        self.write("/etc/ha.d/nodeinfo", f"{name}\n")
        self.servers = {
            "nodes": node.Node(self.root, self),
            "backup": backup.Node(self.root, self),
            "rotation": RotationNode(self),
        }
        self.boot()

    def write(self, path, text, mode=0o644):
        file = self.root.path(path)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        file.chmod(mode)

    def boot(self):
        self.is_on, self.runs, self.boots = True, False, self.boots + 1
        shutil.rmtree(self.root.path("/run"), ignore_errors=True)
        if "heartbeat" in self.units and self.root.ha_cf.exists():
            self.start("", 0)

    def accepts(self, other):
        if self.world.is_corosync:
            return self.corosync_key == other.corosync_key
        return keys_in(other.authkeys.read_text()).signing_key() in keys_in(self.authkeys.read_text()).keys

    def load(self):
        if not self.world.is_corosync:
            media = node_config.load(self.root).media
            self.loaded = {each.address for each in media}
            return
        values, former = conf.keys(self.root), self.loaded if self.runs else {}
        entries = (key.removesuffix("name") for key in values if key.startswith("nodelist") and key.endswith("name"))
        self.loaded = {values[f"{each}name"]: values.get(f"{each}ring0_addr") for each in entries}
        assert all(None in (x, former.get(name)) or x == former[name] for name, x in self.loaded.items())
        assert ("quorum.two_node" in values) == (len(self.loaded) == 2)
        self.corosync_key = self.root.corosync_authkey.read_bytes()

    def reaches(self, other):
        known = [self.loaded.get(other.name)] if self.world.is_corosync else self.loaded
        return self.accepts(other) and any(each in known for each in other.addresses)

    def is_running(self):
        return self.runs

    def has_quorum(self):
        return self.runs

    def start_obstacles(self, layer):
        return []

    def enabled_units(self, layer):
        return tuple(sorted(self.units))

    def enable(self, units):
        self.units.update(units)

    def disable(self, layer):
        self.units.clear()

    def check(self, layer):
        node_config.load_as_member(self.root)

    def start(self, layer, timeout_s):
        self.load()
        self.runs = True
        if standby_marker(self.root).exists():
            self.world.standby.add(self.name)

    def stop(self, timeout_s, *, everywhere):
        assert not self.runs or self.name in self.world.standby or self.name not in self.world.online()
        self.runs = False

    def reload(self, layer):
        members = self.world.ring_of(self) if layer == "corosync" else [self]
        assert len({each.root.corosync_authkey.read_bytes() for each in members if layer == "corosync"}) <= 1
        for each in (each for each in members if not each.refuses_reload):
            former = each.corosync_key
            each.load()
            each.changes += each.corosync_key != former
        if self.refuses_reload:
            raise ClientError(Exit.ERROR, "the reload has failed")


class FakeCorosync(Corosync):
    def __init__(self, machine):
        super().__init__(machine.root)
        self.machine = machine

    def status(self):
        machine, ring = self.machine, self.machine.world.ring_of(self.machine)
        sent, members = machine.changes * MESSAGES_PER_CHANGE, frozenset(int(each.name[1:]) for each in ring)
        return Status(f"{machine.boots}", int(machine.name[1:]), members, sent, sent * len(ring), 1)

    def reload(self):
        self.machine.reload("corosync")

    def start_guard(self):
        pass


class RotationNode(rotation.Node):
    def __init__(self, machine):
        super().__init__(machine.root, FakeCorosync(machine))
        self.machine = machine

    def ask_heartbeat(self):
        world, known = self.machine.world, keys.load(self.machine.root)
        states = {name: "active" if name in world.online() else "dead" for name in world.votes()}
        lines = [NodeLine(node=name, kind="normal", state=state, links={}) for name, state in states.items()]
        return Nodes(nodes=lines, signing_key=known.signing, accepted_keys=tuple(key.number for key in known.keys))


class World:
    """It is the shell and the running cluster of n1. `interrupt` is called before every step."""

    own = "n1"

    def __init__(self, folder, monkeypatch, layer, count):
        self.folder, self.layer, self.is_corosync, self.hosts = folder, layer, layer == "corosync", {}
        self.machines, self.former, self.current = {}, [], None
        self.listed, self.has_changed_list = [f"n{number}" for number in range(1, count + 1)], False
        self.standby, self.unclean, self.fenced, self.steps = set(), set(), [], 0
        self.unready = set()
        self.interrupt = lambda: None
        self.changed_facts, self.obstacles, self.outlets = {}, defaultdict(list), {}
        self._lock = threading.RLock()
        for name in ("n1", "n2", "n3", "n4"):
            self.new_machine(name)
        self.root = self["n1"].root
        for module in (node, reading):
            monkeypatch.setattr(module, "is_own_address", lambda host: host in self._machine().addresses)
        monkeypatch.setattr(node, "interface_of", lambda address: f"eth-{self._machine().name}")
        monkeypatch.setattr(reading, "address_towards", lambda host: self._machine().addresses[0])
        monkeypatch.setattr(Root, "boot_id", lambda root: f"{root.prefix} {self._machine().boots}")
        monkeypatch.setattr("ha.admin.node_copy.reading.Services", lambda root: self._machine())
        monkeypatch.setattr(admission, "POLL_S", 0)
        monkeypatch.setattr(conf.ThisHost, "release", lambda host: (3, 1, 7))
        self._write_first_node()

    def __getitem__(self, name):
        return self.machines[name]

    def _machine(self):
        return self.current or self[self.own]

    def new_machine(self, name, address=None):
        if name in self.machines:
            self.former.append(self[name])
        folder = self.folder / f"{name}-{len(self.former)}"
        self.machines[name] = Machine(self, name, folder, address or address_of(name))

    def _write_first_node(self):
        self.members, first = [plan.read_node(f"{name}={address_of(name)}") for name in self.listed], self["n1"]
        if self.is_corosync:
            text = corosync.render_corosync_conf(self.members, "web")
            first.write("/etc/corosync/corosync.conf", text)
            first.write("/etc/corosync/authkey", "first" * 50, 0o400)
            first.write("/etc/ha.d/ha.cf", "cluster_layer corosync\n")
        else:
            text = plan.render_ha_cf(self.members, self.members[0], lambda _: "eth-n1", "web", "default", ())
            first.write("/etc/ha.d/ha.cf", text)
            first.write("/etc/ha.d/authkeys", "auth 1\n1 sha1 first\n", 0o600)
        first.write("/etc/ha.d/check.d/ready", "#!/bin/sh\n", 0o755)
        secrets.write(first.root, "web", "password", "s3cret")
        stored_state.store_cib(first.root, CIB)

    # The shell -------------------------------------------------------------------------------------------------------

    def step(self):
        with self._lock:
            self.steps += 1
            self.check()
            self.interrupt()

    def reach(self, name):
        found = [each for each in self.machines.values() if self.hosts.get(name) in each.addresses]
        machine = next(iter(found), None) if name in self.hosts else self.machines.get(name)
        if machine is None or not machine.is_on:
            raise ClientError(Exit.UNAVAILABLE, f"no route to {name}")
        return machine

    def run(self, name, command, timeout_s):
        assert command == "true"
        self.reach(name)

    def ask(self, name, server, data, timeout_s):
        with self._lock:
            self.step()
            self.current = self.reach(name)
            try:
                return self.current.servers[server].answer(data).encode()
            finally:
                self.current = None

    # The cluster -----------------------------------------------------------------------------------------------------

    def ring_of(self, machine):
        running = (each for each in (*self.machines.values(), *self.former) if each.runs and machine.runs)
        return [each for each in running if each is machine or (each.reaches(machine) and machine.reaches(each))]

    def votes(self):
        return dict.fromkeys(self["n1"].loaded if self.is_corosync else self.listed, 1)

    def online(self):
        return {each.name for each in self.ring_of(self["n1"]) if each.name in self.votes()}

    def check(self):
        if not self["n1"].runs:
            return
        for machine in self.ring_of(self["n1"]):
            assert machine.is_tested or machine.name in self.standby or machine.name not in self.votes()
        if not self.is_corosync and not self.has_changed_list:
            assert all(nodes_in(self[name].root.ha_cf.read_text()) == (*self.listed,) for name in self.online())

    def facts(self):
        self.step()
        votes, online = self.votes(), frozenset(self.online())
        self.unclean -= online
        facts = {
            "votes": votes, "online": online, "down": frozenset(votes.keys() - online - self.unclean),
            "in_cib": frozenset(), "has_quorum": 2 * len(online) >= len(votes), "has_fencing": True,
        }  # fmt: skip
        return Facts(**(facts | self.changed_facts))

    def cib(self):
        return CIB

    def fencing_obstacles(self, targets, members):
        return self.obstacles["fencing"]

    def absence_obstacles(self, name):
        return self.obstacles["absence"]

    def stop_warnings(self, name):
        return self.obstacles.get("resets", [])

    def findings(self, name):
        self.step()
        return self.obstacles["drill"]

    def is_in_standby(self, name):
        return name in self.standby

    def _change(self, action):
        self.step()
        action()
        return Result()

    def evacuate(self, name):
        return self._change(lambda: self.standby.add(name))

    def mark_unready(self, name):
        self.unready.add(name)
        return []

    def end_standby(self, name):
        self.unready.discard(name)
        return self._change(lambda: self.standby.discard(name))

    def add(self, name):
        def change():
            self.listed, self.has_changed_list = [*dict.fromkeys((*self.listed, name))], True
            assert name in self.votes()

        self._change(change)

    def delete(self, name):
        def change():
            assert name not in self.online()
            self.listed, self.has_changed_list = [each for each in self.listed if each != name], True
            assert name not in self.votes()

        self._change(change)

    def await_online(self, names):
        self.step()
        if missing := set(names) - self.online():
            raise ClientError(Exit.TIMEOUT, f"{missing} did not join")

    def fence(self, name):
        def reboot():
            machine = self.outlets.get(name, self[name])
            assert name in self.standby
            self.fenced.append(machine)
            machine.boot()
            machine.is_tested = True

        self._change(reboot)

    def cut_power(self, name, *, is_fenced=True):
        self[name].is_on = self[name].runs = False
        if not is_fenced:
            self.unclean.add(name)

    # The commands ----------------------------------------------------------------------------------------------------

    def create(self):
        self.hosts.clear()
        for name in self.listed:
            self[name].is_tested = True
        Creation(self, "web", self.members, self.layer, TIMEOUT_S, has_begun=True).run(self.await_online, print)
        return self

    def addition(self, text, tests_fencing=True):
        self.hosts.clear()
        return Addition(self, self, plan.read_node(text), TIMEOUT_S, tests_fencing=tests_fencing)

    def replacement(self, text, **options):
        self.hosts.clear()
        wanted = plan.read_node(text) if "=" in text else plan.Node(text, ())
        return Replacement(self, self, wanted.name, wanted.addresses, TIMEOUT_S, tests_fencing=True, **options)

    def removal(self, name, **options):
        return Removal(self, self, name, self.folder / "backups", TIMEOUT_S, **options)

    def files(self):
        found = (path for each in self.machines.values() for path in each.root.path("/").rglob("*"))
        return {path: path.read_bytes() for path in found if path.is_file() and "run" not in path.parts}

    def assert_whole(self, names):
        """Assert that just these nodes form the cluster, also after a boot of all, and that each has all it needs."""
        machines = [self[name] for name in names]
        for boots in (False, True):
            for machine in (*machines, *self.former) if boots else ():
                machine.boot()
            assert self.online() == self.votes().keys() == set(names)
            assert all(self.ring_of(machine) == machines for machine in machines)
            assert not self.standby & set(names)
        wanted = {machine.addresses[-1] for machine in machines}
        for machine in machines:
            assert set(machine.loaded.values() if self.is_corosync else machine.loaded) == wanted
            assert set(node_config.load(machine.root).nodes) == set(names)
            assert secrets.read(machine.root, "web", "password") == "s3cret"
            assert machine.root.path("/etc/ha.d/check.d/ready").exists()
            assert not list(machine.root.state_dir.glob("*.json"))
        if self.is_corosync:
            assert len({machine.root.corosync_conf.read_bytes() for machine in machines}) == 1
        else:
            assert all(
                {x.interface for x in node_config.load(each.root).media} == {f"eth-{each.name}"} for each in machines
            )
