# SPDX-License-Identifier: GPL-2.0-or-later
"""Nodes are added to and deleted from a running cluster without a restart, even while another node is offline.

The nodes use unicast, and only the new node is configured with its own address.
"""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.real.support.machines import LATER, NAMES, Machines, bare_machines
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

CONFIGURATION = """\
<configuration><crm_config><cluster_property_set id="cib-bootstrap-options">
  <nvpair id="no-fencing" name="stonith-enabled" value="false"/>
</cluster_property_set></crm_config></configuration>
"""


@pytest.fixture
def machines() -> Iterator[Machines]:
    with bare_machines() as made:
        first = NAMES[0]
        (made.folder / "first.xml").write_text(CONFIGURATION)
        nodes = [word for name in NAMES for word in ("--node", f"{name}={made.address(name)}")]
        done = made.type(first, "ha", "cluster", "init", "trial", *nodes, "--self", first, "--profile=default",
                         "--cib", str(made.folder / "first.xml"))  # fmt: skip
        assert done.returncode == 0, done.stderr
        for name in NAMES[1:]:
            join(made, name)
        for name in NAMES:
            made.start(name)
        wait_for(lambda: nodes_by(made, *NAMES) == "alpha+ beta+ gamma+", "three nodes are a cluster", 60)
        yield made


def join(machines: Machines, name: str, *more: str) -> None:
    invitation = machines.type(NAMES[0], "ha", "cluster", "invite")
    fingerprint = invitation.stderr.split()[-1]
    done = machines.type(name, "ha", "cluster", "join", "-", "--fingerprint", fingerprint, "--self", name,
                         "--bind", machines.address(name), *more, stdin=invitation.stdout)  # fmt: skip
    assert done.returncode == 0, done.stderr


def nodes_by(machines: Machines, *witnesses: str) -> str:
    """Return the node list that all these nodes report, with + marking members. Return "" while they disagree."""
    said = set()
    for witness in witnesses:
        lines = machines.type(witness, "ha", "node", "list").stdout.splitlines()[:-1]
        said.add(" ".join(f"{line.split()[0]}{'+' if line.endswith('member') else ''}" for line in lines))
    return said.pop() if len(said) == 1 else ""


def test_nodes_are_added_and_deleted_while_the_cluster_runs(machines: Machines) -> None:
    heartbeats = {name: machines.type(name, "ha", "apphb", "status").stdout for name in NAMES}
    assert all(heartbeats.values())

    join(machines, LATER, "--new")
    checked = machines.type(LATER, "ha", "config", "check")
    assert checked.returncode == 0, checked.stdout
    machines.start(LATER)
    added = machines.type("beta", "ha", "node", "add", LATER)
    assert added.returncode == 0, added.stderr
    everybody = (*NAMES, LATER)
    wait_for(lambda: nodes_by(machines, *everybody) == "alpha+ beta+ delta+ gamma+", "all four are members", 60)

    refused = machines.type("alpha", "ha", "node", "delete", "gamma")
    assert refused.returncode == 1 and "stop it first" in refused.stderr

    machines.stop("gamma")
    wait_for(lambda: nodes_by(machines, "alpha") == "alpha+ beta+ delta+ gamma", "gamma has left", 60)
    deleted = machines.type("alpha", "crm_node", "-R", "gamma", "--force")
    assert deleted.returncode == 0, deleted.stderr
    wait_for(lambda: nodes_by(machines, "alpha", "beta", LATER) == "alpha+ beta+ delta+", "all count three", 60)
    assert "gamma" not in machines.type("beta", "cibadmin", "-Q").stdout
    assert "gamma" not in machines.type("beta", "cl_status", "listnodes").stdout

    machines.stop(LATER)
    machines.start("gamma")  # deleted: it stays outside
    machines.start(LATER)  # restarted: it is still a node, though no peer's ha.cf names it
    wait_for(lambda: nodes_by(machines, "alpha", "beta", LATER) == "alpha+ beta+ delta+", "delta is back", 60)
    wait_for(lambda: "gamma is deleted" in (machines.root("gamma").log_dir / "ha-log").read_text(),
             "gamma has been told", 60)  # fmt: skip
    assert nodes_by(machines, "alpha") == "alpha+ beta+ delta+"


def test_a_cluster_of_one_node_grows_without_a_change_of_its_ha_cf() -> None:
    with bare_machines() as made:
        (made.folder / "first.xml").write_text(CONFIGURATION)
        done = made.type("alpha", "ha", "cluster", "init", "trial", "--node", f"alpha={made.address('alpha')}",
                         "--self=alpha", "--profile=default", "--cib", str(made.folder / "first.xml"))  # fmt: skip
        assert done.returncode == 0, done.stderr
        made.start("alpha")
        join(made, "beta", "--new")
        wait_for(lambda: made.type("alpha", "ha", "node", "add", "beta").returncode == 0, "beta is added", 60)
        made.start("beta")
        wait_for(lambda: nodes_by(made, "alpha", "beta") == "alpha+ beta+", "both are members", 60)
