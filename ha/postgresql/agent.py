# SPDX-License-Identifier: GPL-2.0-or-later
"""The actions of ocf:heartbeat:PostgreSQL. Its script has the metadata, and drops the notifications without work."""

from __future__ import annotations

import os
import subprocess
import sys
import time
from collections.abc import Mapping
from pathlib import Path

from ha.lib.errors import Error
from ha.postgresql.cluster import Cluster, Score
from ha.postgresql.primary import Primary, UnsafePrimary
from ha.postgresql.replica import Replica
from ha.postgresql.server import ANSWER_TIMEOUT_S, SOCKETS, NotInstalled, Server, State, has_process, node_names
from ha.postgresql.timelines import Timelines

SUCCESS, FAILED, INVALID, NOT_INSTALLED, NOT_RUNNING, PROMOTED, DEGRADED, DEGRADED_PROMOTED = 0, 1, 2, 5, 7, 8, 190, 191
FAILED_PROMOTED = 9
SETUP = "on the node with the data, run ha-postgresql setup for the unprepared others, and then ha resource cleanup"
GRACE_S = 25
"""How long a replica may be without WAL before its monitor reports that. A failover must not count."""
CATCH_UP_TIMEOUT_S = 15


def report(reason: object) -> None:
    print(f"ocf-exit-reason:{reason}", file=sys.stderr)


class Agent:
    def __init__(self, server: Server, cluster: Cluster, environment: Mapping[str, str]) -> None:
        self._server, self._cluster, self._environment = server, cluster, environment
        timelines = Timelines(server, cluster)
        self._replica = Replica(server, cluster, timelines)
        self._primary = Primary(server, cluster, self._replica, timelines)
        self._without_wal = server.run_file("without-wal")
        """Has the time since which monitors have found the replica without WAL."""

    def _stock(self, action: str) -> int:
        """Run the stock agent pgsql in its mode without replication."""
        server = self._server
        parameters = {
            "pgctl": server.programs / "pg_ctl", "psql": server.programs / "psql", "pgdata": server.data,
            "config": server.config / "postgresql.conf", "socketdir": SOCKETS, "pgport": server.port,
            "pgdb": "postgres",
        }  # fmt: skip
        environment = {**self._environment, **{f"OCF_RESKEY_{name}": str(each) for name, each in parameters.items()}}
        return subprocess.run([_stock_agent(environment), action], env=environment, check=False).returncode

    def _notified(self, name: str) -> set[str]:
        return set(self._environment.get(f"OCF_RESKEY_CRM_meta_notify_{name}_uname", "").split())

    def _check_prepared(self) -> None:
        if not self._server.role_file.exists():
            raise NotInstalled("the server is not prepared", SETUP)

    def _check_node(self) -> None:
        if self._cluster.node not in self._cluster.nodes or not self._cluster.others:
            raise NotInstalled(f"node_list must name {self._cluster.node} and at least one other node")
        self._check_prepared()
        if not _stock_agent(self._environment).exists():
            raise NotInstalled("the agent pgsql is not installed", "install the package resource-agents")

    def validate_all(self) -> int:
        self._check_node()
        self._server.configured("port")  # fails on a mistake in its settings
        return self._stock("validate-all")

    def start(self) -> int:
        self._check_node()
        self._without_wal.unlink(missing_ok=True)
        if not self._server.pid():
            self._replica.start()
        elif self._server.is_primary():
            raise Error("the server runs as a primary, although the cluster has not promoted it")
        self._replica.join(may_rewind=True)
        return SUCCESS

    def stop(self) -> int:
        if self._server.pid():
            self._stock("stop")
        if self._server.pid():  # pgsql also reports success if it finds a mistake in the configuration.
            self._server.stop()
        self._cluster.set_score(None)
        return SUCCESS

    def monitor(self) -> int:
        if not self._server.pid():
            return NOT_RUNNING
        self._check_prepared()  # Debian starts an empty server after the installation, which looks like a primary.
        if link := self._environment.get("HA_PIDFILE"):
            Path(link).unlink(missing_ok=True)
            Path(link).symlink_to(self._server.pid_file)
        if self._stock("monitor") != SUCCESS:
            return FAILED
        state = self._server.state()
        is_probe = self._environment.get("OCF_RESKEY_CRM_meta_interval", "0") == "0"
        if not state.is_primary:
            return SUCCESS if is_probe else self._monitor_replica(state)
        self._primary.check_timeline(state.timeline)
        self._cluster.set_score(Score.PRIMARY)  # Without it, the cluster would demote a primary that its probe finds.
        return PROMOTED if is_probe else self._monitor_primary(state)

    def _monitor_primary(self, state: State) -> int:
        warning = state.settings.warning()
        try:
            self._primary.review(state.settings)
        except UnsafePrimary:
            raise
        except Error as error:
            warning = error
        if warning:
            report(warning)
            return DEGRADED_PROMOTED
        return PROMOTED

    def _monitor_replica(self, state: State) -> int:
        if obstacle := state.settings.obstacle_to_promotion():
            self._replica.join(may_rewind=False)  # It loses its score, but may still confirm commits.
            report(f"the replica cannot be promoted: {obstacle}")
            return DEGRADED
        is_caught_up = self._replica.is_caught_up()
        if is_caught_up is not None:
            self._replica.record_streaming(state)
            self._cluster.set_score(Score.CAUGHT_UP if is_caught_up else Score.BEHIND)
        elif not self._without_wal.exists():
            # The primary may just have failed, and a search for it would delay the promotion.
            self._without_wal.write_text(str(time.monotonic()))
            return SUCCESS
        elif reason := self._replica.join(may_rewind=False):
            if time.monotonic() - float(self._without_wal.read_text() or 0) < GRACE_S:
                return SUCCESS
            report(f"the replica receives no WAL: {reason}")
            return DEGRADED
        self._without_wal.unlink(missing_ok=True)
        # Every server reports this. If it moved with the primary, a roll would stop for a new problem.
        if warning := state.settings.warning():
            report(warning)
            return DEGRADED
        return SUCCESS

    def promote(self) -> int:
        running = (self._notified("active") - self._notified("stop")) | self._notified("start")
        if self._cluster.node not in running:
            raise Error("the promotion lacks the list of running servers", "set notify=true for the clone")
        self._promoted_node()
        self._primary.promote(running.intersection(self._cluster.others))
        return SUCCESS

    def demote(self) -> int:
        self._without_wal.unlink(missing_ok=True)
        if not self._server.pid():
            self._cluster.set_score(None)
        elif (state := self._server.state(ANSWER_TIMEOUT_S)).is_primary:
            self._primary.demote(state, will_stop=self._cluster.node in self._notified("stop"))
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
            is_last = len(self._cluster.nodes) == 2 and self._notified("stop") == set(self._cluster.others)
            if is_last and self._checked_state().is_primary:
                self._primary.commit_alone()
        return SUCCESS

    def _checked_state(self) -> State:
        """Return the server's state. Raise UnsafePrimary if it was promoted by hand since the last monitor."""
        state = self._server.state(ANSWER_TIMEOUT_S)
        if state.is_primary:
            self._primary.check_timeline(state.timeline)
        return state

    def _promoted_node(self) -> str:
        if len(nodes := self._notified("promote") & self._cluster.nodes) != 1:
            raise Error("the cluster must promote exactly one of the nodes in node_list")
        return nodes.pop()

    def _after_promotion(self, node: str) -> None:
        if node == self._cluster.node:
            if self._checked_state().is_primary:
                self._cluster.set_score(Score.PRIMARY)
        elif not self._replica.has_source():
            self._without_wal.write_text(str(time.monotonic()))  # If this fails, the next monitor acts at once.
            self._replica.follow_promoted(node)
        self._without_wal.unlink(missing_ok=True)

    def _after_start(self) -> None:
        if (state := self._checked_state()).is_primary:
            self._primary.review(state.settings, CATCH_UP_TIMEOUT_S)
        # While the promotions of others keep failing for lack of the sole copy's writes, no monitor renews its score.
        elif not self._notified("promote") or self._cluster.node in self._cluster.sole_copies():
            self._replica.join(may_rewind=False)


def _stock_agent(environment: Mapping[str, str]) -> Path:
    return Path(environment.get("OCF_ROOT", "/usr/lib/ocf"), "resource.d/heartbeat/pgsql")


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
            return int(getattr(Agent(server, cluster, environment), action.replace("-", "_"))())
    except UnsafePrimary as error:
        cluster.set_score(None)
        report(error)
        return FAILED_PROMOTED if action == "monitor" else FAILED
    except (Error, OSError) as error:
        report(error)
        return NOT_INSTALLED if isinstance(error, NotInstalled) else FAILED


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], os.environ))
