# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha cluster join --from` and `ha report --node` reach another node through a real sshd."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from ha.client.source.report_archive import read_archive
from tests.real.support.machines import Machines, bare_machines
from tests.real.support.ssh_server import needs_sshd, ssh_to

pytestmark = needs_sshd


@pytest.fixture
def machines() -> Iterator[Machines]:
    """alpha is the first node of a cluster, and can be reached by ssh."""
    with bare_machines() as made:
        nodes = [word for name in ("alpha", "beta") for word in ("--node", f"{name}={made.address(name)}")]
        done = made.type("alpha", "ha", "cluster", "init", "trial", *nodes, "--profile=default", "--self", "alpha")
        assert done.returncode == 0, done.stderr
        with ssh_to(made.folder / "ssh", "alpha", made.root("alpha")) as made.path:
            yield made


def test_a_machine_joins_by_ssh(machines: Machines) -> None:
    bind = ("--bind", machines.address("beta"))
    joined = machines.type("beta", "ha", "cluster", "join", "--from", "alpha", "--self", "beta", *bind)
    assert joined.returncode == 0, joined.stderr
    assert "beta is a node of cluster trial" in joined.stdout
    alpha, beta = machines.root("alpha"), machines.root("beta")
    assert beta.authkeys.read_text() == alpha.authkeys.read_text() and beta.authkeys.stat().st_mode & 0o777 == 0o600
    checked = machines.type("beta", "ha", "config", "check")
    assert checked.returncode == 0, checked.stdout

    again = machines.type("beta", "ha", "cluster", "join", "--from", "alpha", "--self", "beta", *bind)
    assert again.returncode == 108 and "nothing was written" in again.stderr


def test_an_unreachable_node_gives_no_invitation(machines: Machines) -> None:
    failed = machines.type("gamma", "ha", "cluster", "join", "--from", "nobody.invalid", "--self", "gamma")
    assert failed.returncode == 69 and "'ha cluster invite' on nobody.invalid" in failed.stderr
    assert not machines.root("gamma").ha_cf.exists()


def test_a_node_whose_cluster_is_down_reports_by_ssh(machines: Machines) -> None:
    (machines.root("alpha").log_dir / "ha-log").write_text("what alpha saw\n")
    target = machines.folder / "both.tar.gz"
    done = machines.type("beta", "ha", "report", str(target), "--node", "alpha", "--node", "nobody.invalid")
    assert done.returncode == 0, done.stderr
    assert "nobody.invalid: not asked: cannot run 'ha report" in done.stderr
    with target.open("rb") as made:
        found = {each.node: each for each in read_archive(made)}
    assert found["alpha"].files["logs/ha-log"] == b"what alpha saw\n"
    assert "configuration/ha.cf" in found["alpha"].files
