# SPDX-License-Identifier: GPL-2.0-or-later
"""The life of a large cluster: it forms, starts its resources, stays idle, and loses its DC."""

from __future__ import annotations

from tests.bench import false_alarms
from tests.bench.burst import Usage, load_resources, placements
from tests.bench.headline.section import Row, Run, Section
from tests.bench.lab_stack import Ours
from tests.bench.loaded_clusters import START_LIMIT_S, Size
from tests.bench.restart_latency import pause
from tests.lab.hosts import Lab, now, wait_until

FORM_LIMIT_S = 120
POLL_S = 0.5


def form(stack: Ours, views: false_alarms.Cluster) -> float:
    """Start all hosts, and return the seconds until each has a view of all and has joined the DC.

    The views come from the logs, because a command on every host would cost about as much as forming does.
    """
    lab, names = stack.lab, set(stack.lab.hosts)

    def is_formed() -> bool:
        if not all(host.path(stack.log).exists() for host in lab):
            return False
        views.removed()
        agreed = {name for name, view in views.views.items() if view.members == names}
        return agreed == names and stack.members(lab[1]) == names

    began = now()
    stack.start_all()
    wait_until(is_formed, FORM_LIMIT_S, every=POLL_S, what=f"{len(names)} hosts form a cluster")
    return now() - began


def seconds_until_all_run(lab: Lab, resources: int, began: float) -> float:
    wait_until(lambda: len(placements(lab)) == resources, START_LIMIT_S, every=POLL_S, what="all resources run")
    return max(event.at for event in lab.events(began) if event.action == "start") - began


def load(stack: Ours, resources: int) -> float:
    began = now()
    load_resources(stack.lab[1], resources)
    return seconds_until_all_run(stack.lab, resources, began)


def watch(stack: Ours, views: false_alarms.Cluster, seconds: int) -> dict:
    lab, dc = stack.lab, stack.dc()
    views.removed()
    before, began = Usage(lab), now()
    pause(seconds)
    after = Usage(lab)
    return {
        "cpu%": 100 * sum(after.cpu_since(before).values()) / (now() - began) / len(lab.hosts),
        "removed": views.removed(),
        "replaced": after.replaced_since(before),
        "resource_events": len(lab.events(began)),
        "dc_stayed": stack.dc() == dc,
    }


def lose_dc(stack: Ours, resources: int) -> dict:
    lab, dc = stack.lab, stack.dc()
    lost = {resource for resource, hosts in placements(lab).items() if dc in hosts}
    assert lost, f"the DC {dc} runs no resource"
    began = lab[dc].power_off()
    recovery_s = seconds_until_all_run(lab, resources, began)
    stack.wait_idle()
    return {
        "recovery_s": recovery_s,
        "disturbed": len({event.resource for event in lab.events(began)} - lost),
        "twice": sum(len(hosts) > 1 for hosts in placements(lab).values()),
    }


def measure(run: Run) -> dict:
    size, seconds = (Size(3, 4), 2) if run.quick else (Size(32, 320), 180)
    with Lab(size.hosts) as lab:
        stack = Ours(lab, profile="default" if run.quick else "vm")
        views = false_alarms.Cluster(lab, false_alarms.Ours(lab))
        figures = {"size": size, "seconds": seconds, "form_s": form(stack, views)}
        run.progress("the cluster has formed")
        stack.configure()
        figures["load_s"] = load(stack, size.resources)
        stack.wait_idle()
        run.progress(f"all resources run; watching for {seconds} s")
        return figures | watch(stack, views, seconds) | lose_dc(stack, size.resources)


def describe(figures: dict) -> tuple[str, list[Row]]:
    hosts, resources = figures["size"]
    method = (
        f"{hosts} hosts with `profile vm` start together. Then {resources} monitored resources are loaded at once, "
        f"which takes {hosts * resources:,} probes. The cluster stays idle for {figures['seconds']} s, and then its DC "
        "loses its power. The recovery includes the deadtime of 15 s. Pacemaker is left out, because on these cores it "
        "does not finish the fewer probes of `burst` in time."
    )
    return method, [
        Row("Time until all hosts have joined", figures["form_s"], unit="s"),
        Row("Time from loading the resources until all run", figures["load_s"], unit="s"),
        Row("Idle: hosts removed from the membership", figures["removed"]),
        Row("Idle: daemons replaced", len(figures["replaced"])),
        Row("Idle: starts, stops and failures of resources", figures["resource_events"]),
        Row("Idle: the DC stays", "yes" if figures["dc_stayed"] else "no"),
        Row("Idle: share of a core for one host", figures["cpu%"], unit="%"),
        Row("Loss of the DC: time until all resources run", figures["recovery_s"], unit="s"),
        Row("Loss of the DC: resources disturbed on other hosts", figures["disturbed"]),
        Row("Loss of the DC: resources that run twice", figures["twice"]),
    ]


SECTION = Section("A large cluster", measure, describe)
