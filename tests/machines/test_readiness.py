# SPDX-License-Identifier: GPL-2.0-or-later
"""First faults: the other node's status names each with its node and a remedy, and is well again after the repair.

The faults of one round are independent, and are planted together.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from typing import Any, NamedTuple

import pytest

from tests.lab.hosts import wait_until
from tests.lab.machines import power_switch
from tests.machines import shop
from tests.machines.cases import LAYERS
from tests.machines.cluster import SYSTEMCTL, TIMEOUT_S, Cluster
from tests.machines.shop import ACTIVE, STANDBY

Step = str | Callable[[Cluster], None]
"""A command for the fault's node, or something that only the lab can do."""
REMEDY = "{remedy}"
"""In a repair, the first command of the printed remedy."""
COMMAND = re.compile(r"(?:run on (\w+): )?\b((?:ha|systemctl|cibsecret) [^;]+)")
POLL_S = 3


class Fault(NamedTuple):
    problem: str
    """The beginning of its problem's id."""
    plant: Step
    repair: Step = REMEDY
    node: str = STANDBY


class Round(NamedTuple):
    faults: list[Fault]
    test_now: str = "true"
    """Runs the checks on the standby that the cluster would repeat only after a minute or an hour."""
    is_error: bool = False
    stops_on: tuple[str, ...] = ()


def removed(problem: str, path: str, repair: str = "") -> Fault:
    aside = "/root/" + path.replace("/", "-")
    return Fault(problem, f"mv {path} {aside}", repair or f"mv {aside} {path}")


def not_executable(problem: str, path: str) -> Fault:
    return Fault(problem, f"chmod -x {path}", f"chmod +x {path}")


def appended(problem: str, path: str, line: str) -> Fault:
    return Fault(problem, f"echo '{line}' >>{path}", f"sed -i '$d' {path}")


def set_password(password: str) -> Step:
    return lambda cluster: setattr(cluster.switch, "password", password)


SCORE = f"crm_attribute --promotion db --node {STANDBY} --update"
PAGE = "/var/www/html/index.html"
FAIL_A_START = f"touch /run/refuse; ! ha resource move mailer {STANDBY}"
AFTER_RECOVERY = f"crm_resource --wait && {REMEDY}"
ROUNDS = [
    Round([  # The background alone finds these, and ends their warnings.
        Fault("link-down:", "ip link set eth1 down", "ip link set eth1 up"),
        Fault("no-failover:db", f"{SCORE} -INFINITY", f"{SCORE} 10"),
        Fault("not-started-at-boot:n2", f"{SYSTEMCTL} disable heartbeat"),
        removed("agent:mailer", "/etc/systemd/system/mailer.service"),
        not_executable("check:shop", "/etc/ha.d/check.d/shop-answers"),
        appended("file-invalid:n2", "/etc/ha.d/ha.cf", "deadtim 5"),
        Fault("check-failing:nginx", f"chmod 0 {PAGE}", f"chmod 644 {PAGE}", ACTIVE),
        Fault("monitor-slow:queue", "echo 12 >/run/slow", "rm /run/slow", ACTIVE),
    ]),
    Round([
        appended("preflight-failed:nginx", "/etc/nginx/nginx.conf", "lissen 80;"),
        removed("files-differ:nginx", "/etc/nginx/sites-enabled/default"),
        Fault("unit-unusable:nginx", "systemctl mask nginx"),
        Fault("unit-unusable:shop", "usermod --login former shop", "usermod --login shop former"),
        removed("program-missing:shop", "/opt/shop"),
        removed("file-missing:shop", "/etc/default/shop"),
        removed("file-missing:data", "/dev/shared"),
        removed("file-missing:queue", "/etc/queue.conf"),
        Fault("validation-failed:vip", "ip link delete public", shop.ADD_INTERFACE),
        Fault("failover-suspended:mailer", f"ha resource ban mailer {STANDBY}"),
    ], "ha resource drill"),
    Round([  # The commands of FAIL_A_START come first, because they would also report the other failures.
        Fault("failed-too-often:mailer", FAIL_A_START, f"rm /run/refuse && {AFTER_RECOVERY}"),
        Fault("operation-failed:queue", "echo 60 >/run/slow", AFTER_RECOVERY, ACTIVE),
        Fault("operation-failed:data", "mount -o remount,bind,ro /srv/data", AFTER_RECOVERY, ACTIVE),
    ], stops_on=(ACTIVE, STANDBY)),
    Round([
        removed("validation-failed:queue", "/var/lib/heartbeat/lrm/secrets/queue", REMEDY),
        not_executable("program-missing:shop", "/opt/shop"),
        not_executable("agent:vip", "/usr/lib/ocf/resource.d/heartbeat/IPaddr2"),
    ], "ha config check; ha resource drill"),
    Round([
        Fault("node-unfenceable:n2", set_password("changed"), set_password(power_switch.PASSWORD), ACTIVE),
        removed("node-unfenceable:n1", "/usr/sbin/fence_apc"),
        Fault("worker-down:n2", "ha supervisorctl stop toolsd", "ha supervisorctl start toolsd"),
        Fault("disk-unwritable:n2", lambda lab: lab[STANDBY].fill_disk(), lambda lab: lab[STANDBY].free_disk()),
    ], "ha fencing drill; crm_attribute --name note --update $$", is_error=True),
]  # fmt: skip


def take(cluster: Cluster, node: str, step: Step) -> None:
    if isinstance(step, str):
        cluster.run(node, step)
    else:
        step(cluster)


def status_on(cluster: Cluster, node: str, *options: str) -> tuple[dict[str, Any], bool]:
    """Return the status, and whether `ha status --check` has passed."""
    done = cluster[node].run(["ha", "status", "--check", "--output-as", "json", *options], check=False)
    status = json.loads(done.stdout)
    print(f"{node}: {status['verdict']}", *(each["id"] for each in status["problems"]), *status["unchecked"])
    return status, done.returncode == 0


def await_well(cluster: Cluster) -> None:
    for node in cluster.nodes:
        wait_until(lambda node=node: status_on(cluster, node)[0]["verdict"] == "well", TIMEOUT_S, POLL_S, "all is well")


def await_problems(
    cluster: Cluster, node: str, faults: list[Fault], *, is_error: bool | None
) -> dict[Fault, dict[str, Any]]:
    """Wait until the status on `node` has a problem for each fault, and `--check` fails just if `is_error`.

    None stands for any result: the standby's own status has errors for its files.
    """

    def all_problems() -> dict[Fault, dict[str, Any]] | None:
        status, has_passed = status_on(cluster, node)
        found = {fault: x for fault in faults for x in status["problems"] if x["id"].startswith(fault.problem)}
        return found if len(found) == len(faults) and has_passed != is_error else None

    return wait_until(all_problems, TIMEOUT_S, POLL_S, f"{node} reports {[each.problem for each in faults]}")


def repair(cluster: Cluster, fault: Fault, remedy: str) -> None:
    if isinstance(fault.repair, str) and REMEDY in fault.repair:
        node, command = COMMAND.search(remedy).groups()
        cluster.run(node or fault.node, fault.repair.replace(REMEDY, command))
    else:
        take(cluster, fault.node, fault.repair)


def play(cluster: Cluster, case: Round) -> None:
    for fault in case.faults:
        take(cluster, fault.node, fault.plant)
    cluster.run(STANDBY, f"{case.test_now} || true")
    problems = await_problems(cluster, ACTIVE, case.faults, is_error=case.is_error)
    if on_active := [each for each in case.faults if each.node == ACTIVE]:
        problems |= await_problems(cluster, STANDBY, on_active, is_error=None)
    assert not status_on(cluster, ACTIVE, "--strict")[1]
    for fault, problem in reversed(problems.items()):
        print(f"{problem['text']}\n  -> {problem['remedy']}")
        assert fault.node in problem["text"] and problem["remedy"], problem
        repair(cluster, fault, problem["remedy"])
    cluster.run(STANDBY, case.test_now)
    await_well(cluster)


@pytest.mark.parametrize("layer", LAYERS)
def test_each_first_fault_is_named_until_its_repair(layer):
    with shop.running(layer) as cluster:
        cluster.witness.hanging.add("queue")
        await_well(cluster)
        assert "All is well" in cluster.run(STANDBY, "ha status --check --strict")
        for case in ROUNDS:
            play(cluster, case)
            cluster.witness.check_stops(allowed_on=case.stops_on)
