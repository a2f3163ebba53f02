# SPDX-License-Identifier: GPL-2.0-or-later
"""The faults and the operator's actions of the long run. Each is a function of a `Trouble`, as in `database_chaos`."""

from __future__ import annotations

import signal
from functools import partial

from tests.real.programs.database_chaos import postgresql, troubles
from tests.real.programs.database_chaos.site import Refused
from tests.real.programs.database_chaos.troubles import MONITOR_S, Trouble, ending
from tests.real.programs.used_host_chaos import FILL_RUN

SPARED = "n1"
"""This node's workers run from the beginning to the end, so that a slow growth can show."""
HANGING_SHOP_S = 4 + 30
"""The interval and the timeout of the shop's monitor."""


class SparingTrouble(Trouble):
    def victim(self) -> str:
        return self.chance.choice([name for name in self.site.nodes if name != SPARED])


def _signal_unit(trouble: Trouble, unit: str, number: signal.Signals, notice_s: float) -> None:
    site = trouble.site
    pids = {node: site.run(node, f"systemctl show --value --property MainPID {unit}") for node in site.nodes}
    if not (nodes := [node for node, pid in pids.items() if pid != "0"]):
        raise Refused(f"{unit} runs nowhere")
    node = trouble.chance.choice(nodes)
    trouble.record(f"{number.name} for {unit} on {node}", notice_s)
    trouble.send(trouble.process(node, pids[node]), number)


def kill_shop(trouble: Trouble) -> None:
    _signal_unit(trouble, "shop", signal.SIGKILL, MONITOR_S)


def freeze_shop(trouble: Trouble) -> None:
    _signal_unit(trouble, "shop", signal.SIGSTOP, HANGING_SHOP_S)


def kill_proxy(trouble: Trouble) -> None:
    _signal_unit(trouble, "nginx", signal.SIGKILL, MONITOR_S)


def fill_run(trouble: Trouble) -> None:
    node = trouble.victim()
    trouble.record(f"/run is full on {node}", MONITOR_S)
    trouble.site.cluster[node].spawn(["sh", "-c", FILL_RUN])
    trouble.repairs.append(partial(trouble.site.attempt, node, "rm -f /run/filling"))


def _move(trouble: Trouble, resource: str) -> None:
    trouble.record(f"move of {resource}")
    with ending(trouble, partial(trouble.ha, f"resource clear {resource}")):
        trouble.ha(f"resource move {resource}")


def move_shop(trouble: Trouble) -> None:
    _move(trouble, "shop")


def move_proxy(trouble: Trouble) -> None:
    _move(trouble, "proxy-address")


def deploy(trouble: Trouble) -> None:
    """The nodes get a new version of the shop, which then restarts."""
    version = f"{trouble.chance.getrandbits(32):x}"
    trouble.record(f"version {version} of the shop")
    trouble.site.run_on_all(
        f"cd /opt/shop && cp -r 1 {version} && echo '# {version}' >>{version}/server.py && ln -sfn {version} current"
    )
    trouble.ha("resource restart shop-server")


def upgrade_packages(trouble: Trouble) -> None:
    """Does what the scripts of Debian's packages and the nightly timers do."""
    node = trouble.victim()
    trouble.record(f"systemd, journald and two units restart on {node}, and its logs rotate", MONITOR_S)
    restarts = "systemctl daemon-reexec && systemctl try-restart systemd-journald nginx shop"
    trouble.site.run(node, f"{restarts} && logrotate --force /etc/logrotate.d/heartbeat")


def maintain(trouble: Trouble) -> None:
    node = trouble.victim()
    trouble.record(f"maintenance of {node}", MONITOR_S)
    trouble.corrections.append(partial(trouble.ha, f"node maintenance {node} --off"))
    trouble.ha(f"node maintenance {node}")


def add_resource(trouble: Trouble) -> None:
    """Each has a new name, so that the workers would grow if they kept anything of a deleted resource."""
    name = f"job-{trouble.chance.getrandbits(32):x}"
    trouble.record(f"the resource {name} comes and goes")
    trouble.ha(f"resource create {name} ocf:lab:probe --monitor 2s")
    trouble.corrections.append(partial(trouble.remove, f"resource delete {name}"))


def inspect(trouble: Trouble) -> None:
    trouble.record("an operator looks around")
    for arguments in ("explain shop", "timeline", "fencing drill", "config export", "report /tmp/report.tar.gz"):
        trouble.site.run(trouble.site.any_node(), f"ha {arguments}; status=$?; rm -f /tmp/report.tar.gz; exit $status")


FENCING_FAULTS = (troubles.cut_power, troubles.partition)
"""Only these justify the fencing of their node."""
NODE_STEPS = (*FENCING_FAULTS, troubles.reboot, troubles.kill_worker, troubles.freeze_worker)
"""These never hit the spared node."""
STEPS = (
    *NODE_STEPS, troubles.cut_power, troubles.cut_replication, troubles.kill_server, troubles.freeze_server,
    postgresql.kill_backend, kill_shop, freeze_shop, kill_proxy, fill_run,
    troubles.switch_over, troubles.switch_over, troubles.standby, troubles.fill_pool, postgresql.back_up,
    postgresql.change_password, postgresql.slow_archive, move_shop, move_proxy, deploy, upgrade_packages, maintain,
    add_resource, inspect,
)  # fmt: skip
