# SPDX-License-Identifier: GPL-2.0-or-later
"""The findings of `ha cluster adopt --check` and `hand-back --check`."""

import pytest
from msgspec.structs import replace

from ha.admin.adoption import differences, dlm, node_check
from ha.admin.adoption.model import NodeReport
from ha.admin.adoption.sbd.facts import SbdFacts
from ha.admin.kit.cib_text import parsed, view
from ha.pe.simulate.edited_cib import EditedCib
from ha.root import Root
from tests.unit.adoption.fake_cluster import CIB, MEMBERSHIP, NODES, idle_cib, with_options

COROSYNC_CONF = """totem {\nversion: 2\ncluster_name: lab\n}\nquorum {\nprovider: corosync_votequorum\ntwo_node: 1\n}
nodelist {\nnode {\nname: n1\nnodeid: 1\nring0_addr: 127.0.0.1\n}
node {\nname: n2\nnodeid: 2\nring0_addr: 127.0.0.2\n}\n}
"""


def found(data, target="Heartbeat", **membership):
    report = NodeReport(concerns=(), membership=replace(MEMBERSHIP, **membership), sbd=SbdFacts())
    cib, cluster, reports = parsed(data), view(data), dict.fromkeys(NODES, report)
    return [*differences.concerns(target, cib, cluster, reports), *differences.due_actions(cib, cluster)]


def kinds(concerns):
    return [(each.code, each.blocks) for each in concerns]


@pytest.mark.parametrize(
    ("options", "membership", "expected"),
    [
        ({}, {"has_two_node": True}, []),
        ({}, {"size": 3}, [("node-offline", True)]),
        ({}, {"has_quorum_device": True}, [("quorum-device", False)]),
        ({"fence_absent_peer": "true"}, {"has_quorum_device": True}, []),
        ({"stonith_enabled": "false"}, {"has_two_node": True}, [("no-fencing", False), ("two-nodes", False)]),
        ({"stonith_enabled": "false", "no_quorum_policy": "ignore"}, {"has_two_node": True}, []),
        ({"stop_all_resources": "true"}, {}, [("plan", True)]),
        ({"stop_all_resources": "true", "maintenance_mode": "true"}, {}, [("plan", False)]),
    ],
)
def test_options_and_quorum(options, membership, expected):
    assert kinds(found(with_options(idle_cib(), **options), **membership)) == expected


def test_the_takeover_grace_is_that_of_this_cluster():
    data = with_options(idle_cib(), stonith_enabled="false")
    (concern,) = found(data, skew_ms=43_200)
    assert "takeover grace of 84.7 s" in concern.text  # the skew, 1.5 s, and the stops of web and db
    assert kinds(found(data, "Pacemaker")) == [("no-fencing", False)]


@pytest.mark.parametrize("option", ["stonith_watchdog_timeout", "fencing_watchdog_timeout"])
@pytest.mark.parametrize(
    ("old", "new", "blocks"),
    [(b"", b"", False), (b"n1 n2 r1", b"n1 r1", True), (b"n1 n2 r1", b"n1 n2", True), (b"_apc", b"_watchdog", True)],
)
def test_watchdog_fencing_blocks_until_a_device_covers_every_node(option, old, new, blocks):
    text = CIB.encode().replace(old, new).decode()
    of_fencing, of_remote_host = found(with_options(idle_cib(text), **{option: "10"}))
    assert (of_fencing.blocks, "no fence device covers" in of_fencing.text) == (blocks, blocks)
    assert (of_remote_host.blocks, "r1" in of_remote_host.text) == (True, True)


def test_a_fail_count_that_keeps_a_resource_away_blocks():
    cib = EditedCib(CIB.encode())
    cib.set_transient(cib.node_state("n2"), "fail-count-web#start_0", "INFINITY")
    (concern,) = found(idle_cib(cib.text().decode()))
    assert (concern.blocks, "start web on n2" in concern.text) == (True, True)


def test_an_upper_case_name_blocks_while_a_device_would_get_another_outlet():
    warning, blocker = found(idle_cib().replace(b'"n2"', b'"N2"'))
    assert (warning.blocks, blocker.blocks, blocker.remedy.split()[-1]) == (False, True, "n2:N2")


@pytest.mark.parametrize(
    ("conf", "target", "expected"),
    [
        ("", "Heartbeat", "`fence_all /sbin/ha-dlm-fence`"),
        ("#fence_all ha-dlm-fence\nfence_all /usr/sbin/dlm_stonith\n", "Heartbeat", "`fence_all /sbin/ha-dlm-fence`"),
        ("fence_all /sbin/ha-dlm-fence\n", "Heartbeat", "right after the move, put each node into standby"),
        ("fence_all\t/sbin/ha-dlm-fence\r\n", "Pacemaker", "`fence_all dlm_stonith`"),
        ("device ipmi fence_ipmilan\n", "Heartbeat", None),
        ("enable_fencing=0\n", "Heartbeat", None),
    ],
)
def test_dlms_fence_program(conf, target, expected):
    remedies = [each.remedy for each in dlm.concerns(conf, target, "/sbin/ha-dlm-fence")]
    assert [expected in each for each in remedies] == [True] * bool(expected)


@pytest.mark.parametrize(
    ("file", "text", "expected"),
    [
        ("default/pacemaker", "PCMK_cert_file=/c.pem\n", {("remote-certificates", True), ("environment", False)}),
        ("sysconfig/pacemaker", "PCMK_remote_port=4000\n", {("remote-port", True), ("environment", False)}),
        ("dlm/dlm.conf", "\ufefflog_debug=1\r\n", {("dlm", False)}),
        ("ha.d/ha.cf", "node n1 n2\n", {("layer", True)}),
        ("corosync/corosync.conf", f"{COROSYNC_CONF}}}\n", {("files", True)}),
    ],
    ids=lambda value: value[:20] if isinstance(value, str) else "",
)
def test_a_nodes_files(tmp_path, monkeypatch, file, text, expected):
    monkeypatch.setattr("ha.corosync.io.admission.START_TIMEOUT_S", 0)  # no corosync is about to start

    def after_writing(files):
        for name, content in files.items():
            (tmp_path / "etc" / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / "etc" / name).write_text(content)
        return set(kinds(node_check.report(Root(str(tmp_path)), "Heartbeat", "n1", idle_cib()).concerns))

    before = after_writing({"corosync/corosync.conf": COROSYNC_CONF, "ha.d/nodeinfo": "n1\n"})
    assert after_writing({file: text}) - before == expected
