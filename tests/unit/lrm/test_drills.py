# SPDX-License-Identifier: GPL-2.0-or-later
"""A drill's job never runs beside an operation that changes a resource's state."""

import pytest

from ha.lib.machine import Finished, Lost
from ha.lrm.model.execution import DRILL_JOB_PREFIX, Done, KillAgent, RunAgent, RunDrillJob
from ha.lrm.model.peers import CRMD
from ha.lrm.msg import DrillEnded, RunDrill
from ha.rmd.msg import StopResources
from tests.unit.lrm.world import World, order

FIRST, SECOND = (RunDrill(drill=name, plan=b"{}", timeout_ms=1_000) for name in "ab")


class Drilling(World):
    def __init__(self):
        self.calls, self.drills = [], []
        super().__init__()

    def execute(self, operation, request):
        if isinstance(request, RunDrillJob):
            self.drills.append((operation, request))
        elif isinstance(request, KillAgent) and request.job.startswith(DRILL_JOB_PREFIX):
            self.calls.append("kill")
            self.give(Finished(operation, Done()))
        else:
            self.calls += [request.operation] if isinstance(request, RunAgent) else []
            super().execute(operation, request)

    def end_job(self):
        operation, job = self.drills[-1]
        self.give(Finished(operation, DrillEnded(drill=job.request.drill, report=b"{}")))

    def ends(self):
        return [(each.drill, each.is_interrupted) for each in self.sent if isinstance(each, DrillEnded)]


def test_drills_run_in_turn_and_beside_monitors():
    world = Drilling()
    world.crmd_says(FIRST, SECOND, order("web", "monitor"))
    assert (len(world.drills), world.calls) == (1, ["monitor"])
    world.end_job()
    world.end_job()
    assert world.ends() == [("a", False), ("b", False)]


@pytest.mark.parametrize("operation", ["start", "stop", "promote", "demote", "migrate_to"])
def test_an_operation_kills_the_job_and_does_not_wait_for_it(operation):
    world = Drilling()
    world.crmd_says(FIRST, SECOND, order("web", operation))
    assert world.calls == ["kill", operation]
    world.end_job()
    assert (world.ends(), len(world.drills)) == ([("a", True), ("b", True)], 1)


def test_an_emergency_stop_kills_the_job():
    world = Drilling()
    world.crmd_says(FIRST)
    world.rmd_says(StopResources())
    assert world.calls == ["kill"]


def test_the_job_ends_with_the_crmd_and_so_does_not_outlast_a_shutdown():
    world = Drilling()
    world.crmd_says(FIRST, SECOND)
    world.give(Lost(CRMD))
    world.end_job()
    assert (world.calls, len(world.drills)) == (["kill"], 1)


def test_no_job_begins_during_a_start_and_a_later_one_learns_its_age():
    world = Drilling()
    world.crmd_says(order("web", "start"), FIRST)
    assert (world.ends(), world.drills) == ([("a", True)], [])
    world.advance(500)
    world.crmd_says(SECOND)
    assert world.drills[0][1].start_ages_ms == {"web": 500}
