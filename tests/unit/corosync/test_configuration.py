# SPDX-License-Identifier: GPL-2.0-or-later
"""Which cluster layer a node's files select, what it reads from corosync.conf, and what it refuses."""

import os

import pytest

from ha import node_config
from ha.corosync.io import conf, saved_settings
from ha.corosync.io.host import ThisHost
from ha.corosync.model.conf import CorosyncConfError
from ha.corosync.model.keys import settings_of
from ha.corosync.model.settings import Device, Node, Settings
from ha.heartbeat.model.directives import DIRECTIVES, REPLACED_ON_COROSYNC
from ha.heartbeat.model.ha_cf import HaCfError
from ha.lib.saved_text import ConfigError
from ha.rmd.daemon import _read_stanzas
from ha.rmd.io.config_check import _workers, problems
from ha.rmd.io.directories import prepare
from ha.rmd.io.layer import check_layer, record_layer
from ha.rmd.io.mode import cluster_layer, haresources_mode
from ha.rmd.io.pidfile import PidFile
from ha.root import Root, shipped

COROSYNC, HEARTBEAT = "cluster_layer corosync\n", "node a b\nbcast eth0\n"


def section(name, *lines):
    return f"{name} {{\n" + "".join(f"{line}\n" for line in lines) + "}"


def entry(name, node_id, address="192.0.2.1", *more):
    return section("node", f"name: {name}", f"nodeid: {node_id}", f"ring0_addr: {address}", *more)


def text_of(*entries, totem=(), quorum=(), name="web"):
    entries = entries or (entry("A", 1), entry("b", 2), entry("c", 7, "192.0.2.3", "quorum_votes: 2"))
    parts = section("totem", f"cluster_name: {name}", *totem), section("nodelist", *entries), section("quorum", *quorum)
    return "\n".join(parts) + "\n"


CONF = text_of()
EXAMPLE = text_of(entry("node1", 1, "127.0.0.1"), name="debian")


@pytest.fixture
def node(tmp_path):
    def write(corosync_conf=CONF, ha_cf=None, nodeinfo="a"):
        root = Root(str(tmp_path))
        files = {root.corosync_conf: corosync_conf, root.ha_cf: ha_cf, root.config_dir / "nodeinfo": nodeinfo}
        for path, content in files.items():
            path.parent.mkdir(parents=True, exist_ok=True)
            if content is not None:
                path.write_bytes(content.encode() if isinstance(content, str) else content)
        prepare(root)
        return root

    return write


@pytest.mark.parametrize(("corosync_conf", "ha_cf", "layer"), [
    (CONF, None, "corosync"), (None, COROSYNC, "corosync"), (CONF, "\ufeffcluster_layer  Corosync # x\r\n", "corosync"),
    ("totem {\n", None, "corosync"), (CONF, HEARTBEAT, "heartbeat"), (CONF, "", "heartbeat"),
    (CONF, "#" + COROSYNC, "heartbeat"), (EXAMPLE, None, "heartbeat"), (None, None, "heartbeat"),
])  # fmt: skip
def test_the_files_select_the_layer(node, corosync_conf, ha_cf, layer):
    assert cluster_layer(node(corosync_conf, ha_cf)) == layer


def test_an_appliance_ignores_corosync_conf(node):
    root = node()
    root.supervisor_dir.mkdir()
    (root.supervisor_dir / "x.conf").write_text("[program:x]\ncommand=/bin/true\n")
    assert (cluster_layer(root), problems(root)) == ("heartbeat", [])


def test_only_the_two_workers_of_the_layer_change_also_in_the_copy_for_a_takeover(node):
    on_corosync = {name: str(function.module) for name, function in _workers(node())}
    root = node()
    _read_stanzas(root, foreground=True, takeover=False)
    kept = (root.run_dir / "stanzas" / "030-heartbeat.conf").read_text()
    assert "ha.corosync.daemon:transport" in kept and "user=hacluster" in kept
    on_heartbeat = {name: str(function.module) for name, function in _workers(node(ha_cf=HEARTBEAT))}
    assert on_corosync == on_heartbeat | dict.fromkeys(("heartbeat", "ccm"), "ha.corosync.daemon")


def test_copied_stanzas_of_the_other_layer_are_refused(node):
    root = node(ha_cf=COROSYNC)
    root.supervisor_dir.mkdir()
    (root.supervisor_dir / "ccm.conf").write_text((shipped("supervisor.d") / "040-ccm.conf").read_text())
    with pytest.raises(ConfigError, match=r"ccm runs ha\.ccm\.daemon:main, .* from .*supervisor\.d/corosync"):
        _read_stanzas(root, foreground=True, takeover=False)


def test_haresources_mode_is_refused_until_the_crm_is_enabled(node):
    root = node(ha_cf=COROSYNC)
    (root.config_dir / "haresources").write_text("a 192.0.2.9\n")
    (problem,) = problems(root)
    assert "haresources mode does not work on corosync" in problem and not haresources_mode(root)
    check_layer(node(ha_cf=COROSYNC + "crm on\n"))


@pytest.mark.parametrize(("before", "after"), [(COROSYNC, HEARTBEAT), (HEARTBEAT, COROSYNC)])
def test_a_running_node_keeps_its_layer_and_a_killed_one_does_not(node, before, after):
    root = node(ha_cf=before)
    layer, lock = cluster_layer(root), PidFile(root.run_dir / "rmd.pid")
    lock.acquire()
    record_layer(root)
    (problem,) = problems(node(ha_cf=after))
    assert f"runs on {layer}, and a reload cannot move it" in problem and cluster_layer(root) == layer
    lock.release()
    check_layer(root)
    assert cluster_layer(root) != layer


def test_corosync_conf_gives_the_nodes_and_timings(node):
    loaded = node_config.load_as_member(node())
    assert (loaded.cluster, loaded.node_ids, loaded.weights) == ("web", {"a": 1, "b": 2, "c": 7}, {"c": 2})
    assert (loaded.deadtime_ms, loaded.initdead_ms, loaded.has_tie_breaker) == (3650 + 4380, 10_000, False)


def test_a_quorum_device_is_a_tie_breaker_and_overrides_two_node(node):
    quorum = ["two_node: 1", section("device", "model: net", "sync_timeout: 9000")]
    root = node(text_of(entry("a", 1), entry("b", 2), totem=["token: 10000", "consensus: 15000"], quorum=quorum))
    assert conf.load(root) == Settings("web", (Node("a", 1), Node("b", 2)), 10_000, 15_000, False, Device(1, 9000))
    loaded = node_config.load(root)
    assert (loaded.has_tie_breaker, loaded.tie_breaker_wait_ms, loaded.initdead_ms) == (True, 9000, 25_000)


def test_names_and_ids_have_corosyncs_defaults_and_its_running_timeouts_win():
    keys = {"nodelist.node.10.ring0_addr": "B.example", "nodelist.node.10.nodeid": 5, "nodelist.node.2.name": "a",
            "nodelist.node.2.ring0_addr": "192.0.2.1",
            "totem.token": "1000", "runtime.config.totem.token": 2000}  # fmt: skip
    assert settings_of(keys, ThisHost()) == Settings("", (Node("a", 0xC0000201), Node("b.example", 5)), 2000, 2400)
    assert settings_of(keys | {"totem.clear_node_high_bit": "yes"}, ThisHost()).nodes[0].node_id == 0x40000201


@pytest.mark.parametrize("saved", [
    b"\xef\xbb\xbf" + CONF.encode(), CONF.replace("\n", "\r\n").encode(), CONF.encode("utf-16"),
    b"# caf\xe9\n" + CONF.encode(), CONF.replace("\n", " \n\t").replace(": ", ":\t").encode(), CONF.strip().encode(),
])  # fmt: skip
def test_a_file_as_editors_save_it_gives_the_same_settings(node, saved):
    assert conf.load(node(saved)) == conf.load(node())


@pytest.mark.parametrize(("text", "problem"), [
    (text_of(totem=["token: 3s"]), ":3: invalid token '3s'"),
    (text_of(entry("a", 1), entry("A", 2)), ":11: node a is listed twice"),
    (text_of(entry("a", 1), entry("b", 1)), ":12: a and b have the same nodeid 1"),
    (text_of(*(entry(f"n{number}", number) for number in range(1, 130))), ":646: more than 128 nodes"),
    ("totem {\n}\n", ": the nodelist is missing"),
    ("totem {\n", ":1: section totem is not closed"),
    (None, ": No such file or directory: install corosync"),
], ids=lambda value: str(value)[:20])  # fmt: skip
def test_a_mistake_in_corosync_conf_is_reported_once_with_its_line(node, text, problem):
    root = node(text, COROSYNC)
    with pytest.raises(HaCfError) as error:
        node_config.load(root)
    assert problems(root) == [str(error.value)] and str(error.value).startswith(f"{root.corosync_conf}{problem}")


def test_auto_tie_breaker_overrides_two_node(node):
    two = entry("a", 1), entry("b", 2)
    assert conf.load(node(text_of(*two, quorum=["two_node: 01"]))).two_node
    assert not conf.load(node(text_of(*two, quorum=["two_node: 1", "auto_tie_breaker: 1"]))).two_node


def test_a_node_without_a_name_knows_its_own_and_those_that_it_has_learned(node):
    root = node(text_of(*(section("node", f"ring0_addr: 127.0.0.{n}", f"nodeid: {n}") for n in (3, 1, 2))))
    assert node_config.load_as_member(root).node_ids == {"127.0.0.3": 3, "a": 1, "127.0.0.2": 2}
    saved_settings.store(root, Settings("web", (Node("b", 2, naming="learned"),), 1, 1))
    assert node_config.load_as_member(root).node_ids == {"127.0.0.3": 3, "a": 1, "b": 2}
    (root.state_dir / "corosync-settings.json").write_text("{")
    assert node_config.load_as_member(root).nodes == ("127.0.0.3", "a", "127.0.0.2")


@pytest.mark.parametrize("edited", ["totem {\n", text_of(entry("other", 1))])
def test_the_workers_of_a_running_node_do_without_a_usable_corosync_conf(node, edited):
    root = node(ha_cf=COROSYNC)
    saved_settings.store(root, conf.load(root))
    with pytest.raises(HaCfError):
        node_config.load_as_member(node(edited))
    record_layer(root)
    loaded = node_config.load_as_member(root)
    assert (loaded.nodes, loaded.deadtime_ms) == (("a", "b", "c"), 8030)
    assert [each for each in loaded.warnings if each.startswith("using the settings of the running corosync")]


def test_a_local_address_finds_the_node_unless_nodeinfo_names_it(node):
    text = text_of(entry("other", 1, "other.example"), entry("this", 2, "127.0.0.1"))
    assert os.uname().nodename != "other" and node_config.node_name(node(text, nodeinfo=None)) == "this"
    with pytest.raises(CorosyncConfError, match=r"'x', is not in the node list \(other, this\): .* correct .*nodeinfo"):
        conf.own_name(node(text, nodeinfo="x"))


def test_debians_example_is_named_as_such(node):
    (problem,) = problems(node(EXAMPLE, COROSYNC))
    assert "Debian's example" in problem and "ha cluster init NAME --layer corosync" in problem


def test_directives_that_corosync_replaces_warn_and_change_nothing(node):
    assert REPLACED_ON_COROSYNC.keys() <= DIRECTIVES.keys()
    loaded = node_config.load(node(ha_cf=HEARTBEAT + "deadtime 1\ninitdead 20\n" + COROSYNC))
    assert (loaded.nodes, loaded.media, loaded.deadtime_ms, loaded.initdead_ms) == (("a", "b", "c"), (), 8030, 20_000)
    assert [each.split()[1] for each in loaded.warnings if "no effect" in each] == ["node", "bcast", "deadtime"]


@pytest.mark.parametrize(("line", "problem"), [
    ("crm off", "needs the CRM"), ("tie_breaker lease /srv", "quorum device"), ("cluster_layer heartbeat", "twice"),
])  # fmt: skip
def test_directives_that_cannot_work_on_corosync_are_errors(node, line, problem):
    with pytest.raises(HaCfError, match=f"ha.cf:2: .*{problem}"):
        node_config.load(node(ha_cf=f"{COROSYNC}{line}\n"))
