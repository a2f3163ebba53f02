# SPDX-License-Identifier: GPL-2.0-or-later
"""Nodes of both cluster layers with real key files, whose power can be cut before any step of a rotation."""

from __future__ import annotations

import shutil
import threading
import time

from ha.admin import keys
from ha.admin.kit.server import FOLDER
from ha.admin.rotation import guard, steps
from ha.admin.rotation.corosync import MESSAGES_PER_CHANGE, Corosync, Status
from ha.admin.rotation.node import Node
from ha.admin.setup import corosync, plan
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.heartbeat.msg import NodeLine, Nodes
from ha.root import Root

STALL_S = 7


class Power:
    """Cuts the power of `victim` before the step with the number `at`."""

    def __init__(self):
        self.off, self.victim, self.at = set(), None, None
        self.steps = []
        """Those that nodes have taken."""

    def step(self, node, name):
        """Begin a step of this node. Raises ClientError if it has no power."""
        if self.at == 0:
            self.off.add(self.victim)
        if self.at is not None:
            self.at -= 1
        self.require(node)
        self.steps.append((node, name))

    def require(self, node):
        if node in self.off:
            raise ClientError(Exit.UNAVAILABLE, f"no route to {node}")


class Cluster:
    """The machines, and the shell of the coordinator `own`."""

    def __init__(self, folder, names):
        self.names, self.own, self.power, self.servers = names, names[0], Power(), {}
        self.roots = {name: Root(str(folder / name)) for name in names}
        self._lock = threading.RLock()

    def reach(self, node):
        with self._lock:
            self.power.require(self.own)
            self.power.step(node, "start")

    def ask(self, node, server, data, timeout_s):
        with self._lock:
            self.reach(node)
            reply = self.servers[node].answer(data)
            self.power.step(node, "answer")
            self.power.require(self.own)
            return reply.encode()

    def rotate(self, on=None, without=()):
        self.own = on or self.names[0]
        steps.rotate(self, [name for name in self.names if name not in without], print, without=without)

    def rotate_until_power_cut(self, victim, at, without=()):
        """Return False if the rotation has ended before that step."""
        self.power.victim, self.power.at, self.power.steps = victim, at, []
        try:
            self.rotate(without=without)
        except ClientError:
            if victim not in self.power.off:
                raise
        self.power.at = None
        return victim in self.power.off

    def write(self, name, path, data):
        file = self.roots[name].path(path)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.unlink(missing_ok=True)  # a rotation leaves the key file read-only
        file.write_text(data)
        file.chmod(0o600)

    def files(self):
        paths = (path for root in self.roots.values() for path in root.path("/etc").glob("*/*"))
        return {path: path.read_bytes() for path in paths if path.is_file()}

    def running(self):
        return [name for name in self.names if name not in self.power.off]


class SlowNode(Node):
    """Loads a changed file when it is asked for the third time, and checks that no packet would be refused then."""

    def __init__(self, root, cluster):
        super().__init__(root)
        self.cluster, self.in_use, self.asked = cluster, keys.load(root), 0

    def ask_heartbeat(self):
        self.asked += keys.load(self._root) != self.in_use
        if self.asked == 3:
            self.in_use, self.asked = keys.load(self._root), 0
        self.cluster.check_packets()
        states = {name: "dead" if name in self.cluster.power.off else "active" for name in self.cluster.names}
        lines = [NodeLine(node=name, kind="normal", state=state, links={}) for name, state in states.items()]
        numbers = tuple(key.number for key in self.in_use.keys)
        return Nodes(nodes=lines, signing_key=self.in_use.signing, accepted_keys=numbers)


class BuiltInCluster(Cluster):
    def __init__(self, folder, names=("n1", "n2", "n3")):
        super().__init__(folder, names)
        for name in names:
            self.write(name, "/etc/ha.d/ha.cf", f"node {' '.join(names)}\n")
            self.write(name, "/etc/ha.d/authkeys", "auth 1\n1 sha1 first\n")
            self.boot(name)

    def boot(self, name):
        self.power.off.discard(name)
        self.servers[name] = SlowNode(self.roots[name], self)

    def check_packets(self):
        used = [self.servers[name].in_use for name in self.running()]
        assert all(sender.signing_key() in receiver.keys for sender in used for receiver in used)

    def only_key(self):
        used = [each for name in self.running() for each in (self.servers[name].in_use, keys.load(self.roots[name]))]
        (key,) = {key for each in used for key in each.keys}
        return key


class FakeCorosync(Corosync):
    """Is in contact with the nodes that have loaded the same key. It drops a former key only after a few queries."""

    def __init__(self, cluster, name):
        super().__init__(cluster.roots[name])
        self.cluster, self.name, self.loaded, self.has_guard = cluster, name, self.stored_key(), False
        self.sent = self.received = self.in_flight = 0

    def partition(self):
        running = (self.cluster.corosyncs[name] for name in self.cluster.running())
        return [each for each in running if each.loaded == self.loaded]

    def status(self):
        self.cluster.power.require(self.name)
        if self.in_flight:
            self.in_flight, self.received = self.in_flight - 1, self.received + 1
        members = frozenset(self.cluster.names.index(each.name) for each in self.partition())
        return Status(str(id(self)), self.cluster.names.index(self.name), members, self.sent, self.received, STALL_S)

    def store_key(self, key):
        self.cluster.power.step(self.name, "write")
        super().store_key(key)

    def reload(self):
        self.cluster.power.step(self.name, "reload")
        members = self.partition()
        assert len({each.stored_key() for each in members}) == 1, "a healthy node would be fenced"
        for each in members:
            if each.loaded != each.stored_key():
                each.loaded, each.sent = each.stored_key(), each.sent + MESSAGES_PER_CHANGE
                each.in_flight += MESSAGES_PER_CHANGE * len(members)

    def start_guard(self):
        self.has_guard = True


class HastyClock:
    """Begins at the machine's monotonic time, and sleeps ten times as long as it is asked to, in no time."""

    def __init__(self):
        self.slept_s = 0.0

    def monotonic(self):
        return time.monotonic() + self.slept_s

    def sleep(self, seconds):
        self.slept_s += 10 * seconds


class CorosyncNode(Node):
    def __init__(self, root, fake):
        super().__init__(root, fake)
        self.fake = fake

    def ask_heartbeat(self):
        members = [each.name for each in self.fake.partition()]
        states = {name: "active" if name in members else "dead" for name in self.fake.cluster.names}
        return Nodes(nodes=[NodeLine(node=name, kind="normal", state=each, links={}) for name, each in states.items()])


class CorosyncCluster(Cluster):
    def __init__(self, folder, names=("n1", "n2", "n3")):
        super().__init__(folder, names)
        self.corosyncs = {}
        nodes = [plan.read_node(f"{name}=192.0.2.{number}") for number, name in enumerate(names, start=1)]
        for name in names:
            self.write(name, "/etc/ha.d/ha.cf", "cluster_layer corosync\n")
            self.write(name, "/etc/corosync/corosync.conf", corosync.render_corosync_conf(nodes, "web"))
            self.write(name, "/etc/corosync/authkey", "first" * 50)
            self.boot(name)

    def boot(self, name):
        shutil.rmtree(self.roots[name].path(FOLDER), ignore_errors=True)
        self.power.off.discard(name)
        self.corosyncs[name] = FakeCorosync(self, name)
        self.servers[name] = CorosyncNode(self.roots[name], self.corosyncs[name])

    def let_guards_end(self):
        for name in self.running():
            if self.corosyncs[name].has_guard:
                guard.guard(self.roots[name], self.corosyncs[name], HastyClock())
                self.corosyncs[name].has_guard = False

    def keys(self):
        """Return the keys that the running nodes have loaded or stored."""
        running = [self.corosyncs[name] for name in self.running()]
        return {key for each in running for key in (each.loaded, each.stored_key())}

    def only_key(self):
        (key,) = self.keys()
        return key
