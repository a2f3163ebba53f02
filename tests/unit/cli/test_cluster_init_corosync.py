# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha cluster init --layer corosync`, and joining such a cluster."""

import tempfile
from pathlib import Path

import pytest

from ha import node_config
from ha.admin.setup.invitation import invite
from ha.admin.setup.placing import NewFile, PlacingError, place_instead
from ha.client.exit_codes import Exit
from ha.corosync.io import conf
from ha.rmd.io.pidfile import PidFile
from ha.root import Root
from tests.unit.cli.test_cluster_init import call
from tests.unit.corosync.test_configuration import CONF, EXAMPLE

NODES = ["--node", "a=127.0.0.1", "--node", "b=127.0.0.2"]


@pytest.fixture
def roots():
    with tempfile.TemporaryDirectory(dir="/tmp") as name:  # a short path, because it holds unix sockets
        yield Root(f"{name}/a"), Root(f"{name}/b")


def init(root, *more, nodes=NODES):
    return call("init", "web", "--layer", "corosync", *nodes, "--self", "a", "--root", root.prefix, *more)


def join(first, root, *more):
    asked = call("invite", "--root", first.prefix)
    assert asked.exit_code == 0, asked.output
    fingerprint = asked.stderr.removeprefix("fingerprint: ").strip()
    return call("join", "-", "--fingerprint", fingerprint, "--root", root.prefix, *more, stdin=asked.stdout)


def put(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def files(root):
    return {path: path.read_bytes() for path in Path(root.prefix).rglob("*") if path.is_file()}


def test_init_and_join_replace_debians_example_by_the_same_encrypting_configuration(roots):
    a, b = roots
    for root in roots:
        put(root.corosync_conf, EXAMPLE)
    assert "systemctl restart corosync" in init(a, "--profile", "vm").stdout
    assert join(a, b, "--self", "B").exit_code == 0
    assert [node_config.node_name(root) for root in roots] == ["a", "b"]
    assert a.corosync_conf.read_text() == b.corosync_conf.read_text() and not a.authkeys.exists()
    assert a.corosync_authkey.read_bytes() == b.corosync_authkey.read_bytes()
    assert (b.corosync_authkey.stat().st_size, b.corosync_authkey.stat().st_mode & 0o777) == (256, 0o400)
    settings = conf.load(b)
    assert (settings.names(), settings.two_node, settings.token_ms) == ({1: "a", 2: "b"}, True, 15_000)
    assert conf.keys(b)["totem.crypto_cipher"] == "aes256" and node_config.load(b).warnings == ()


def test_a_real_configuration_is_replaced_only_by_force_and_nothing_is_lost(roots):
    a, _ = roots
    put(a.corosync_conf, CONF)
    put(a.cib_dir / "cib.xml", "<cib/>")
    before = files(a)
    refused = init(a)
    assert (refused.exit_code, "--force" in refused.stderr, files(a)) == (Exit.EXISTS, True, before)
    assert (init(a, "--force", "--dry-run").exit_code, files(a)) == (0, before)
    assert "keeps its CIB" in init(a, "--force").stdout and init(a, "--force").exit_code == 0
    assert (a.cib_dir / "cib.xml").read_text() == "<cib/>"
    assert a.corosync_conf.with_suffix(".conf.old").read_text() == CONF
    assert a.corosync_conf.with_suffix(".conf.old.1").read_text() == a.corosync_conf.read_text()


def test_force_is_refused_on_a_running_node_and_on_the_built_in_layer(roots):
    a, b = roots
    init(a)
    lock = PidFile(a.run_dir / "rmd.pid")
    lock.acquire()
    assert "this node is running" in init(a, "--force").stderr
    lock.release()
    assert init(b, "--force", "--layer", "heartbeat").exit_code == Exit.USAGE


@pytest.mark.parametrize(("more", "nodes", "problem"), [
    (["--directive", "deadtime 3"], NODES, "deadtime has no effect on corosync"),
    (["--directive", "crm off"], NODES, "needs the CRM"), ([], ["--node", "a=127.0.0.1:7001"], "the same port"),
])  # fmt: skip
def test_what_corosync_cannot_do_is_refused(roots, more, nodes, problem):
    refused = init(roots[0], *more, nodes=nodes)
    assert (refused.exit_code, problem in refused.stderr, files(roots[0])) == (Exit.USAGE, True, {})


@pytest.mark.parametrize("more", [["--self", "x"], ["--self", "b", "--new"]])
def test_a_node_outside_the_list_learns_how_to_be_added(roots, more):
    a, b = roots
    init(a)
    assert "corosync-cfgtool -R" in join(a, b, *more).stderr and files(b) == {}


def test_a_cluster_with_only_a_corosync_conf_can_be_joined(roots):
    a, b = roots
    put(a.corosync_conf, CONF)
    assert join(a, b, "--self", "c").exit_code == 0
    assert (node_config.load_as_member(b).nodes, b.corosync_authkey.exists()) == (("a", "b", "c"), False)


def test_an_invitation_on_the_built_in_layer_has_the_fingerprint_of_the_first_release():
    assert invite("c", "node a\n", "auth 1\n").fingerprint == "b000-1fce-3c2e-fbc5-03f0-397b"


def test_replaced_files_return_if_the_new_ones_cannot_be_written(tmp_path):
    put(old := tmp_path / "old", "kept")
    with pytest.raises(PlacingError):
        place_instead([NewFile(old, b"new", 0o644), NewFile(old / "below", b"", 0o644)], [old])
    assert {path.name: path.read_text() for path in tmp_path.iterdir()} == {"old": "kept"}
