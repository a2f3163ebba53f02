# SPDX-License-Identifier: GPL-2.0-or-later
"""The files of a cluster that runs Heartbeat on corosync are prepared for the built-in layer."""

import pytest
from click.testing import CliRunner

from ha import node_config
from ha.cli.ha.convert import convert
from ha.cli.ha.keys import keys
from ha.client.exit_codes import Exit
from ha.root import LAYER_IN_USE, NAME_IN_USE, Root
from tests.unit.cli.test_cluster_init_corosync import files, init, join, put


@pytest.fixture(params=["running", "stopped"])
def roots(request, short_path, monkeypatch):
    """Two nodes on corosync. The first has taken the steps of the manual."""
    a, b = Root(f"{short_path}/a"), Root(f"{short_path}/b")
    init(a, "--directive", "logfile /var/log/own", "--directive", "initdead 77")
    join(a, b, "--self", "b")
    put(b.cib_dir / "cib.xml", "<cib/>")
    for root in (a, b) if request.param == "running" else ():
        put(root.run_dir / LAYER_IN_USE, "corosync\n")
    monkeypatch.setenv("HA_ROOT", a.prefix)
    new = short_path / "new"
    CliRunner().invoke(convert, ["corosync", str(a.corosync_conf), "--interface", "0=lo", "--to", str(new)])
    a.ha_cf.write_text((new / "ha.cf").read_text())
    assert CliRunner().invoke(keys, ["generate"]).exit_code == 0
    return a, b


def test_a_node_joins_its_own_cluster_and_keeps_its_cib_and_directives(roots):
    a, b = roots
    former = b.ha_cf.read_text()
    joined = join(a, b)
    assert joined.exit_code == 0, joined.output
    (b.run_dir / LAYER_IN_USE).unlink(missing_ok=True)
    ha_cf = node_config.load(b)
    assert (ha_cf.cluster_layer, ha_cf.nodes, ha_cf.initdead_ms) == ("heartbeat", ("a", "b"), 77_000)
    assert "logfile /var/log/own" in b.ha_cf.read_text() and b.authkeys.read_text() == a.authkeys.read_text()
    assert ((b.cib_dir / "cib.xml").read_text(), b.ha_cf.with_suffix(".cf.old").read_text()) == ("<cib/>", former)


def test_a_node_keeps_the_name_that_it_had_from_corosync(roots):
    a, b = roots
    (b.config_dir / "nodeinfo").rename(b.run_dir / NAME_IN_USE)
    assert join(a, b).exit_code == 0 and b.node_name(anew=True) == "b"


@pytest.mark.parametrize(("old", "new"), [("cluster_name: web", "cluster_name: mail"), ("name: a", "name: c")])
def test_a_node_of_another_cluster_is_refused(roots, old, new):
    a, b = roots
    b.corosync_conf.write_text(b.corosync_conf.read_text().replace(old, new))
    before = files(b)
    assert (join(a, b).exit_code, files(b)) == (Exit.EXISTS, before)
