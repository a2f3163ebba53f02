# SPDX-License-Identifier: GPL-2.0-or-later
"""Problems that the CIB does not show, from what this node's workers answer. Pure functions."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ha.apphbd.msg import ClientLine
from ha.client.problems import Problem, error, warning
from ha.crm.msg import RestartLoop
from ha.heartbeat.model.ha_cf import PROFILES
from ha.heartbeat.msg import NodeLine, Strangers
from ha.ipc.links import WITHOUT_CRM, WORKERS
from ha.rmd.msg import WorkerLine
from ha.root import Root

DC_WORKERS = ("pengine", "tengine")
VIEW_WORKERS = ("heartbeat", "ccm", "cib", "crmd")
"""Without one of these, the node's copy of the CIB does not follow the cluster."""
DEADTIME_MARGIN = 3
"""The suggested deadtime is this many times the longest silence."""


def down_workers(workers: Sequence[WorkerLine], clients: Sequence[ClientLine], *, is_dc: bool) -> dict[str, str]:
    """Return the state of each worker that should run and does not. A user's own program may be stopped on purpose."""
    down = {}
    for line in workers:
        is_needed = line.worker in (*WORKERS, *WITHOUT_CRM) and (is_dc or line.worker not in DC_WORKERS)
        if line.state in ("FATAL", "BACKOFF") or (is_needed and not line.on_demand and line.state != "RUNNING"):
            down[line.worker] = {"FATAL": "down", "BACKOFF": "failing to start"}.get(line.state, line.state.lower())
    return {line.module: "hung" for line in clients if line.kind == "worker" and line.state == "hung"} | down


def worker_problems(root: Root, down: dict[str, str]) -> Iterator[Problem]:
    """Yield one error for each worker that is down."""
    for name, state in down.items():
        stale = ", so this status may be out of date" if name in VIEW_WORKERS else ""
        remedy = f"see {root.log_dir}/rmd.log"
        if state in ("down", "stopped", "exited"):
            remedy += f", then: supervisorctl -c {root.run_dir}/supervisorctl.conf start {name}"
        text = f"the worker {name} on this node is {state}{stale}"
        yield error("worker-down", [root.node_name(), name], text, remedy)


def silence_problems(root: Root, nodes: Sequence[NodeLine]) -> Iterator[Problem]:
    """Yield one warning if peers were recently silent for almost the deadtime. It names the longest silence."""
    silences = {line.node: line.long_silence for line in nodes if line.long_silence is not None}
    if not silences:
        return
    name, worst = max(silences.items(), key=lambda item: item[1].silent_ms)
    others = f" (also: {', '.join(other for other in silences if other != name)})" if len(silences) > 1 else ""
    suggested_s = -(-DEADTIME_MARGIN * worst.silent_ms // 1000)
    profile = "`profile vm` or " if worst.deadtime_ms < PROFILES["vm"].deadtime_ms else ""
    text = f"{name} was silent for {worst.silent_ms} ms, {worst.age_ms // 1000} s ago, close to the deadtime of "
    text += f"{worst.deadtime_ms} ms{others}: a longer pause gets a healthy node declared dead"
    remedy = f"in {root.ha_cf} on every node, set {profile}a longer deadtime, such as `deadtime {suggested_s}`"
    yield warning("long-silence", (), text, remedy, among=silences)


def rejection_problems(root: Root, answer: Strangers) -> Iterator[Problem]:
    """Yield a warning if this node was deleted from the cluster, or if its peers fail authentication."""
    node = root.node_name()
    if answer.deleted:
        remedy = f"to take it back, run `ha node add {node}` on a member; otherwise: systemctl disable --now heartbeat"
        yield warning("node-deleted", [node], "this node was deleted from the cluster", remedy)
    if answer.unopened:
        text = f"packets from {', '.join(answer.unopened)} fail authentication"
        remedy = f"check that {root.authkeys} is the same on all nodes; a change takes effect within two seconds"
        yield warning("authentication-fails", [node], text, remedy)


def restart_problems(loops: Sequence[RestartLoop]) -> Iterator[Problem]:
    """Yield one warning for each resource that keeps restarting, on whichever nodes."""
    by_resource: dict[str, list[RestartLoop]] = {}
    for loop in loops:
        by_resource.setdefault(loop.resource_id.partition(":")[0], []).append(loop)
    for name, own in by_resource.items():
        nodes = ", ".join(sorted({loop.node for loop in own}))
        within_s = max(loop.within_ms for loop in own) // 1000 + 1
        text = f"{name} keeps restarting on {nodes}: {sum(loop.restarts for loop in own)} times in {within_s} s"
        if failed := next((loop.failed_operation for loop in own if loop.failed_operation), ""):
            text += f", last after a failed {failed}"
            cause = "fix the cause of the failure (see `ha log show` there)"
        else:
            text += ", without a failure of its own"
            cause = "check in the DC's log whether its parameters keep changing or a resource that it needs restarts"
        remedy = f"{cause}; to stop the restarts meanwhile: ha resource set {name} --meta is-managed=false"
        yield warning("restart-loop", [name], text, remedy)
