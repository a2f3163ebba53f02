# SPDX-License-Identifier: GPL-2.0-or-later
"""The nodes, the time, a client that commits on every tick, and the cluster's records. It watches over the commits."""

import math

from ha.postgresql.settings import CONFIRMERS
from tests.unit.postgresql.fake.host import ROLE_FILE, Host


class World:
    def __init__(self, names, *, has_archive=False):
        self.hosts = {name: Host(name) for name in names}
        self.now, self._serial = 0.0, 0
        self.has_archive, self.archive = has_archive, {}
        self.scores, self.marks = {}, set()
        self.acknowledged = []
        """The commits that no failover may lose, as their indexes in the WAL and their records."""
        self.unprotected = {name: [] for name in names}
        """The commits after an override by hand. The manual protects them only once the agent has noticed that."""
        if has_archive:
            for host in self.hosts.values():
                host.conf["restore_command"] = "cp /archive/%f %p"

    def __getitem__(self, name):
        return self.hosts[name]

    def serial(self):
        self._serial += 1
        return self._serial

    def primaries(self):
        """Return the servers that the agent has promoted. The client does not find the others."""
        return [each for each in self.hosts.values() if each.is_primary and not each.postmaster.is_promoted_by_hand]

    def tick(self, seconds):
        """The client commits last, so a primary that crashes always has a record that no replica has."""
        self.now += seconds
        for host in self.hosts.values():
            if host.postmaster:
                host.postmaster.tick()
            if host.is_archiving and not host.archiver_hangs:
                self.archive |= {name: host.files.get(name, "") for name in host.kept}
                host.kept, host.is_archiving = set(), False
        for host in self.primaries():
            server = host.postmaster
            if server.waiting:
                self._acknowledge(host)
            if server.phase == "ready" and not host.is_disk_full and len(server.waiting) < 5:
                server.waiting.append((len(host.wal), self.now))
                server.write("commit")

    def pass_time(self, seconds):
        ticks = max(2, math.ceil(seconds / 4))
        for _ in range(ticks):
            self.tick(seconds / ticks)

    def commits_go_on(self):
        self.pass_time(0.1)
        before = len(self.acknowledged)
        self.pass_time(0.1)
        return len(self.acknowledged) > before

    def mark(self, name):
        self.marks.add(name)
        self.acknowledged += [each for each in self.unprotected[name] if self[name].has(*each)]
        self.unprotected[name] = []

    def _acknowledge(self, host):
        """A replica confirms with its own position, even if it has diverged."""
        server, commits = host.postmaster, self.acknowledged
        names, origin = server.settings[CONFIRMERS]
        if names and server.setting("synchronous_commit") != "off":
            confirmed = max((len(each.wal) for each in server.followers() if server.is_confirmer(each)), default=0)
        else:
            confirmed = len(host.wal)
            if host.name not in self.marks:
                assert names == "" and origin != ROLE_FILE, f"{host.name} commits alone without the mark"
                commits = self.unprotected[host.name]
        while server.waiting and (index := server.waiting[0][0]) < confirmed:
            commit = index, host.wal[server.waiting.pop(0)[0]]
            if names:
                copies = sum(each.has(*commit) for each in self.hosts.values())
                assert copies > 1, f"{host.name} acknowledges a commit that no replica has received"
            commits.append(commit)

    def on_promotion(self, host):
        if not host.postmaster.is_promoted_by_hand:
            assert self.primaries() == [host], f"{host.name} is promoted beside another primary"
            self.check_writes(host)

    def check_writes(self, host):
        lost = sum(not host.has(*each) for each in self.acknowledged)
        assert not lost, f"the primary {host.name} lacks {lost} acknowledged writes"
