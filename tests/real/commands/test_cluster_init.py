# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha cluster init` and `ha cluster join` form a cluster of three nodes, each with its own root directory."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.real.support.machines import NAMES, Machines, bare_machines
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

CONFIGURATION = """\
<configuration>
  <crm_config><cluster_property_set id="cib-bootstrap-options">
    <nvpair id="no-fencing" name="stonith-enabled" value="false"/>
  </cluster_property_set></crm_config>
  <resources>
    <primitive id="service" class="ocf" provider="test" type="recorder">
      <instance_attributes id="service-parameters">
        <nvpair id="service-log" name="log" value="{folder}/agent.log"/>
        <nvpair id="service-state" name="state" value="{folder}"/>
      </instance_attributes>
    </primitive>
  </resources>
</configuration>
"""


@pytest.fixture
def machines() -> Iterator[Machines]:
    with bare_machines() as made:
        yield made


def test_three_machines_become_a_cluster_and_run_a_service(machines: Machines) -> None:
    first, *others = NAMES
    (machines.folder / "first.xml").write_text(CONFIGURATION.format(folder=machines.folder))
    nodes = [word for name in NAMES for word in ("--node", f"{name}={machines.address(name)}")]
    made = machines.type(first, "ha", "cluster", "init", "trial", *nodes, "--self", first, "--profile=default",
                         "--cib", str(machines.folder / "first.xml"))  # fmt: skip
    assert made.returncode == 0, made.stderr
    asked = machines.type(first, "ha", "cluster", "invite")
    fingerprint = made.stdout.rsplit(" ", 1)[-1].strip()
    assert fingerprint in asked.stderr
    for name in others:
        joined = machines.type(name, "ha", "cluster", "join", "-", "--fingerprint", fingerprint, "--self", name,
                               "--bind", machines.address(name), stdin=asked.stdout)  # fmt: skip
        assert joined.returncode == 0, joined.stderr
    for name in NAMES:
        checked = machines.type(name, "ha", "config", "check")
        assert checked.returncode == 0, checked.stdout
        machines.start(name)
    wait_for(lambda: "Started" in (seen := machines.type("gamma", "crm_mon", "-1").stdout) and
             "Online: [ alpha beta gamma ]" in seen, "the service runs in a cluster of three", 60)  # fmt: skip
    assert (machines.folder / "agent.log").read_text().count(" started\n") == 1
    name = machines.type("beta", "crm_attribute", "-t", "crm_config", "-n", "cluster-name", "-G", "-q")
    assert name.stdout.strip() == "trial", "every node has the initial configuration"
