# SPDX-License-Identifier: GPL-2.0-or-later
"""The requests of a drill fit into the crmd's limit."""

import time

import msgspec

from ha.client.drill import running
from ha.client.drill.tasks import tasks_of
from ha.drill.model import Facts, Outcome, Report
from ha.root import Root
from tests.unit.drill.samples import ADDRESS, after, cluster_of


def test_the_controls_of_many_failures_are_run_once_and_in_batches(monkeypatch):
    (task,) = tasks_of(cluster_of(after(ADDRESS)), "app")
    size, plans = len(msgspec.json.encode(task.sites["n1"].subject)), []

    def run_jobs(root, asked, deadline):
        plans.extend(asked.values())
        facts = {"app": Facts(validation=Outcome("failed", "no", 6))}
        return {node: Report(facts, (Outcome("passed"),) * len(plan.controls)) for node, plan in asked.items()}

    monkeypatch.setattr(running, "unfit_nodes", lambda root, nodes: {})
    monkeypatch.setattr(running, "run_jobs", run_jobs)
    monkeypatch.setattr(running, "MAX_BATCH_BYTES", size * 3 // 2)
    run = running.Run(Root("/nowhere"), [task], time.monotonic() + 60)
    assert [[each.is_offline for each in plan.controls] for plan in plans if plan.controls] == [[False], [True]]
    assert [each.outcome for each in run.results] == ["unchecked", "failed", "failed"]
