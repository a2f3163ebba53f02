# SPDX-License-Identifier: GPL-2.0-or-later
"""The actions of ocf:heartbeat:PostgreSQL. Its script has the metadata, and drops the notifications without work."""

from __future__ import annotations

import os
import sys
from collections.abc import Mapping
from pathlib import Path

from ha.lib.errors import Error
from ha.postgresql.candidacy import Candidacy
from ha.postgresql.cluster import Cluster
from ha.postgresql.election import Score
from ha.postgresql.health import State
from ha.postgresql.memory import Memory
from ha.postgresql.monitoring import WITHOUT_WAL, Monitor
from ha.postgresql.primary import Primary, UnsafePrimary
from ha.postgresql.queries import Queries
from ha.postgresql.replica import Replica
from ha.postgresql.rewinding import Rewinder
from ha.postgresql.server import NoAnswer, NoConnection, NotInstalled, Server, has_process, node_names
from ha.postgresql.settings import SOURCE
from ha.postgresql.timelines import Timelines
from ha.postgresql.wal import Wal

SUCCESS, FAILED, INVALID, NOT_INSTALLED, NOT_RUNNING, PROMOTED, DEGRADED, DEGRADED_PROMOTED = 0, 1, 2, 5, 7, 8, 190, 191
FAILED_PROMOTED = 9
SETUP = "on the node with the data, run ha-postgresql setup for the unprepared others, and then ha resource cleanup"
DEFAULT_TIMEOUT_MS = 60_000
CATCH_UP_TIMEOUT_S = 15


def report(reason: object) -> None:
    print(f"ocf-exit-reason:{reason}", file=sys.stderr)


class Agent:
    def __init__(
        self, server: Server, queries: Queries, wal: Wal, cluster: Cluster, environment: Mapping[str, str]
    ) -> None:
        self._server, self._queries, self._cluster, self._environment = server, queries, cluster, environment
        timeout_ms = environment.get("OCF_RESKEY_CRM_meta_timeout") or DEFAULT_TIMEOUT_MS
        self._deadline = deadline = server.clock.now() + int(timeout_ms) / 1000
        self._memory = memory = Memory(server.run_file("memory"), server.clock)
        timelines = Timelines(server, queries, cluster)
        self._candidacy = Candidacy(server, queries, cluster)
        rewinder = Rewinder(server, queries, wal, timelines, lambda: deadline - server.clock.now())
        self._replica = Replica(server, queries, wal, cluster, timelines, memory, self._candidacy, rewinder)
        self._primary = Primary(server, queries, wal, cluster, self._replica, timelines, self._candidacy)
        self._monitor = Monitor(server, queries, wal, cluster, memory, self._replica, self._primary)

    def run(self, action: str) -> int:
        """Run an action, and return its exit code."""
        try:
            return int(getattr(self, action.replace("-", "_"))())
        except UnsafePrimary as error:
            self._cluster.set_score(None)
            report(error)
            return FAILED_PROMOTED if action == "monitor" else FAILED
        except (Error, OSError) as error:
            report(error)
            return NOT_INSTALLED if isinstance(error, NotInstalled) else FAILED

    def _time_left_s(self) -> float:
        return self._deadline - self._server.clock.now()

    def _notified(self, name: str) -> set[str]:
        return set(self._environment.get(f"OCF_RESKEY_CRM_meta_notify_{name}_uname", "").split())

    def _check_prepared(self) -> None:
        if not self._server.role_file.exists():
            raise NotInstalled("the server is not prepared", SETUP)

    def _check_node(self) -> None:
        if self._cluster.node not in self._cluster.nodes or not self._cluster.others:
            raise NotInstalled(f"node_list must name {self._cluster.node} and at least one other node")
        self._check_prepared()

    def _role(self) -> tuple[bool, State | None]:
        """Return whether the running server is a primary, and its state unless it cannot be asked."""
        try:
            state = self._queries.state()
        except (NoConnection, NoAnswer) as error:
            print(f"taking the server's role from its files: {error}", file=sys.stderr)
            return self._server.is_primary_by_files(), None
        return state.is_primary, state

    def validate_all(self) -> int:
        self._server.check_version()
        self._check_node()
        self._server.configured("port")  # fails on a mistake in its settings
        self._server.read_surroundings()
        return SUCCESS

    def start(self) -> int:
        self._check_node()
        self._memory.clear()
        self._candidacy.record_start()
        if not self._server.pid():
            self._replica.start()
        is_primary, state = self._role()
        if is_primary:
            raise Error("the server runs as a primary, although the cluster has not promoted it")
        # With any other wrong setting the server may run, because a promotion elsewhere may need its answer.
        if state and state.settings.in_effect[SOURCE].value and (error := state.settings.uncontrolled(SOURCE)):
            raise Error(error.text, "remove it there")
        self._replica.join(may_rewind=True)
        return SUCCESS

    def stop(self) -> int:
        self._server.stop(self._time_left_s())
        self._cluster.set_score(None)
        return SUCCESS

    def monitor(self) -> int:
        if not self._server.pid():
            return NOT_RUNNING
        self._check_prepared()  # Debian starts an empty server after the installation, which looks like a primary.
        self._link_pid_file()
        is_probe = self._environment.get("OCF_RESKEY_CRM_meta_interval", "0") == "0"
        finding = self._monitor.examine(self._environment.get("OCF_RESKEY_monitor_sql", ""), is_probe=is_probe)
        if not finding.warnings:
            return PROMOTED if finding.is_primary else SUCCESS
        report("; ".join(finding.warnings))
        return DEGRADED_PROMOTED if finding.is_primary else DEGRADED

    def _link_pid_file(self) -> None:
        """Let the cluster watch the server's process, so that it need not wait for the next monitor."""
        if link := self._environment.get("HA_PIDFILE"):
            try:
                Path(link).unlink(missing_ok=True)
                Path(link).symlink_to(self._server.pid_file)
            except OSError as error:
                print(f"the server's process is not watched: {error}", file=sys.stderr)

    def promote(self) -> int:
        running = (self._notified("active") - self._notified("stop")) | self._notified("start")
        if self._cluster.node not in running:
            raise Error("the promotion lacks the list of running servers", "set notify=true for the clone")
        self._promoted_node()
        self._primary.promote(running.intersection(self._cluster.others))
        return SUCCESS

    def demote(self) -> int:
        self._memory.clear()
        if not self._server.pid():
            self._server.stop(self._time_left_s())  # Its sessions may still run.
            self._cluster.set_score(None)
            return SUCCESS
        is_primary, state = self._role()
        if is_primary:
            successors = self._notified("promote") or set(self._cluster.others)
            goes_on = bool(self._notified("active") - self._notified("stop"))
            self._primary.demote(state, successors, self._time_left_s(), goes_on=goes_on)
            if self._cluster.node not in self._notified("stop"):
                self._replica.start()
        return SUCCESS

    def notify(self) -> int:
        if not self._server.pid():
            return SUCCESS
        event = "-".join(self._environment[f"OCF_RESKEY_CRM_meta_notify_{name}"] for name in ("type", "operation"))
        if event == "pre-promote":
            self._replica.await_promotion(self._promoted_node())
        elif event == "post-promote":
            self._after_promotion(self._promoted_node())
        elif event == "post-start":
            self._after_start()
        elif event == "post-stop":
            self._after_stop()
        elif event == "post-demote":
            self._renew_score()
        return SUCCESS

    def _checked_role(self) -> tuple[bool, State | None]:
        """Like `_role`, but raise UnsafePrimary if the server was promoted by hand since the last monitor."""
        is_primary, state = self._role()
        if is_primary:
            self._primary.check_timeline(state.timeline if state else None)
        return is_primary, state

    def _promoted_node(self) -> str:
        if len(nodes := self._notified("promote") & self._cluster.nodes) != 1:
            raise Error("the cluster must promote exactly one of the nodes in node_list")
        return nodes.pop()

    def _after_promotion(self, node: str) -> None:
        if node == self._cluster.node:
            if self._checked_role()[0]:
                self._cluster.set_score(Score.PRIMARY)
        elif not self._replica.source():
            self._memory.record(WITHOUT_WAL, True)  # If this fails, the next monitor acts at once.
            self._replica.follow_promoted(node)
        self._memory.record(WITHOUT_WAL, False)
        # The score from the election would promise a failover, although the new primary commits alone.
        if node != self._cluster.node and node in self._cluster.sole_copies():
            self._replica.join(may_rewind=False)

    def _after_start(self) -> None:
        is_primary, state = self._checked_role()
        if is_primary:
            if state and (problem := self._primary.review(state.settings, CATCH_UP_TIMEOUT_S)):
                raise problem
        # While the promotions of others keep failing for lack of the sole copy's writes, no monitor renews its score.
        elif not self._notified("promote") or self._cluster.node in self._cluster.sole_copies():
            self._replica.join(may_rewind=False)

    def _after_stop(self) -> None:
        is_last = len(self._cluster.nodes) == 2 and self._notified("stop") == set(self._cluster.others)
        if is_last and self._checked_role()[0]:
            self._primary.commit_alone()
        else:
            self._renew_score()

    def _renew_score(self) -> None:
        """Rate a replica after a change elsewhere, unless that would delay a promotion or the replica's stop."""
        if not (self._notified("promote") or self._cluster.node in self._notified("stop") or self._checked_role()[0]):
            self._replica.join(may_rewind=False)


def main(action: str, environment: Mapping[str, str]) -> int:
    absent, name = {"monitor": NOT_RUNNING, "stop": SUCCESS}, environment.get("OCF_RESKEY_cluster", "")
    nodes = [] if action == "stop" else environment.get("OCF_RESKEY_node_list", "").split()
    try:
        server = Server(name)
        cluster = Cluster(
            Path(environment.get("HA_SBIN_DIR", "/usr/sbin")),
            environment.get("OCF_RESOURCE_INSTANCE", "").partition(":")[0],
            environment.get("OCF_RESKEY_CRM_meta_on_node") or os.uname().nodename,
            frozenset(node_names(nodes)),
        )
    except (Error, OSError) as error:
        if action in absent and has_process(name):
            report(error)
            return FAILED  # the cluster would take INVALID and NOT_INSTALLED from a probe as "not running"
        if action not in absent:
            report(error)
        return absent.get(action, NOT_INSTALLED if isinstance(error, NotInstalled) else INVALID)
    try:
        with server.locked():
            return Agent(server, Queries(server), Wal(server), cluster, environment).run(action)
    except OSError as error:
        report(error)
        return FAILED


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], os.environ))
