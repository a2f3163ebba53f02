# SPDX-License-Identifier: GPL-2.0-or-later
"""False alarms in a large idle cluster."""

from __future__ import annotations

from tests.bench import false_alarms
from tests.bench.burst import Usage
from tests.bench.headline.section import Row, Run, Section, Sharing
from tests.bench.loaded_clusters import Size, loaded_clusters
from tests.bench.restart_latency import pause
from tests.lab.hosts import now


def measure(run: Run) -> dict:
    size, seconds = (Size(3, 4), 5) if run.quick else (Size(16, 200), 300)
    with loaded_clusters([("ours", size)]) as (rig,):
        lab, dc = rig.lab, rig.stack.dc()
        views = false_alarms.Cluster(lab, false_alarms.Ours(lab))
        views.removed()
        sizes = [len(view.members) for view in views.views.values()]
        assert sizes == [size.hosts] * size.hosts, f"the logs do not show a view of all hosts: {views.views}"
        run.progress(f"all resources run; watching for {seconds} s")
        before, began = Usage(lab), now()
        run.begin_waiting()
        pause(seconds)
        after = Usage(lab)
        return {
            "size": size,
            "seconds": seconds,
            "cpu%": 100 * sum(after.cpu_since(before).values()) / (now() - began) / size.hosts,
            "removed": views.removed(),
            "replaced": after.replaced_since(before),
            "resource_events": len(lab.events(began)),
            "dc_stayed": rig.stack.dc() == dc,
        }


def describe(figures: dict) -> tuple[str, list[Row]]:
    hosts, resources = figures["size"]
    method = (
        f"{hosts} hosts with {resources} monitored resources stay idle for {figures['seconds']} s. In a full run, the "
        "sections on restarts, idle nodes, the scheduler and Pacemaker's failover use the same cores meanwhile."
    )
    return method, [
        Row("False alarms: hosts removed from the membership", figures["removed"]),
        Row("Daemons replaced", len(figures["replaced"])),
        Row("Starts, stops and failures of resources", figures["resource_events"]),
        Row("The DC stays", "yes" if figures["dc_stayed"] else "no"),
        Row("Share of a core for one host", figures["cpu%"], unit="%"),
    ]


SECTION = Section("A large cluster", Sharing.BACKGROUND, measure, describe)
