# SPDX-License-Identifier: GPL-2.0-or-later
"""A cluster with fencing and the disabled resource x. In GROUP, x stands between the running a and the waiting z."""

import contextlib

from ha.client.errors import ClientError
from ha.client.trial.run import Trial
from tests.unit.fake_node import running_node
from tests.unit.pe.small_cib import cib, primitive

DEVICE = '<primitive id="f" class="stonith" type="fence_dummy"/>'
X = primitive("x", meta={"target-role": "Stopped"}, monitor_s=0).replace(
    "<operations>", '<operations><op id="x-start" name="start" interval="0" on-fail="fence"/>'
)
GROUP = f'<group id="g">{primitive("a")}{X}{primitive("z")}</group>'
ON_N2 = '<rsc_location id="f-n2" rsc="f" node="n2" score="100"/>'
"""This leaves n1 to the other resources."""
STEP_S = 5


class Cluster:
    def __init__(self, node):
        self.node, self.before = node, node.configuration
        self.waits = 0
        self.on_wait = lambda: None
        """Is called whenever a trial waits for the cluster, after the cluster has acted."""
        self.busy_s = 0
        """How long the cluster stays busy after a start."""

    def trial(self, name="x", on=None, timeout_s=600):
        node = self.node
        return Trial(node.root, name, on, timeout_s=timeout_s, clock=node.clock, idle_wait=self._await_idle)

    def failure(self, trial=None, **options):
        """Run a trial that must fail, and return its exit code and message."""
        try:
            (trial or self.trial()).run(**options)
        except ClientError as error:
            return error.code, str(error)
        raise AssertionError("the trial has passed")

    def changes(self):
        """Return the starts, stops and fencings."""
        return [each for each in self.node.calls if each.startswith(("start", "stop", "fence"))]

    @property
    def is_running(self):
        return any(each.startswith("start x") for each in self.changes()[-1:])

    @property
    def is_as_before(self):
        return self.node.configuration == self.before and b"_last_failure_" not in self.node.cib

    def _await_idle(self, root, deadline, while_busy):
        clock = self.node.clock
        self.node.settle()
        self.waits += 1
        self.on_wait()
        while self.is_running and self.busy_s > 0:
            if clock.monotonic() >= deadline:
                return False
            clock.sleep(STEP_S)
            self.busy_s -= STEP_S
            self.node.settle()
            while_busy()
        return True


@contextlib.contextmanager
def running_cluster(folder, resources=X, constraints="", **more):
    text = cib(
        resources=resources + DEVICE, constraints=ON_N2 + constraints, options={"stonith-enabled": "true"}, **more
    )
    with running_node(folder, text) as node:
        node.clock.sleep(3600)  # plans use the real time, at which no lease may expire however slow the machine is
        yield Cluster(node)
    assert not [each for each in node.calls if each.startswith("fence")]
