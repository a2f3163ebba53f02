# SPDX-License-Identifier: GPL-2.0-or-later
"""The commands on a node whose cluster layer is corosync, as far as they need no running node."""

from __future__ import annotations

import _hashlib
import json

import pytest
from click.testing import CliRunner

from ha import node_config
from ha.admin import lifecycle
from ha.ccm.msg import Member, MembershipEvent, RingStatus, View, ViewId
from ha.cli.compat import cl_status
from ha.cli.ha.root_group import main
from ha.cli.render.screen import Screen
from ha.cli.render.status import status_lines
from ha.cli.report.evidence import collect
from ha.client import configuration
from ha.client.check import last_result
from ha.client.check.examination import current_findings
from ha.client.check.node_files import file_findings
from ha.client.exit_codes import Exit
from ha.client.forecast.baseline import settle
from ha.client.forecast.settings import read_settings
from ha.client.metrics import node_families
from ha.client.metrics.exposition import render
from ha.client.rehearsal.cases import Fault, Stage
from ha.client.rehearsal.source import read_source
from ha.client.status.corosync import Corosync
from ha.client.status.from_cib import status_of
from ha.heartbeat.msg import NodeLine, Nodes
from ha.pe.view import view_of
from ha.root import Root
from ha.stonith.io.scsi_keys import key_source

THREE = ("n1", "n2", "n3")
ENCRYPTED = "crypto_cipher: aes256\ncrypto_hash: sha256"
UNNAMED = "nodes without a name (10.0.0.3) use their host names, which are unknown until they join"
COMMENT = "corosync reads the value of secauth together with the text after its #"
KEY = "c2VjcmV0IGtleSBvZiBjb3Jvc3luYw=="


def corosync_conf(nodes=THREE, totem=ENCRYPTED, quorum="", links=2):
    entries = ""
    for number, name in enumerate(nodes, start=1):
        addresses = "".join(f"ring{link}_addr: 10.{link}.0.{number}\n" for link in range(links))
        entries += f"node {{\nname: {name}\nnodeid: {10 * number}\n{addresses}}}\n"
    return (
        f"totem {{\nversion: 2\ncluster_name: shop\n{totem}\n}}\nnodelist {{\n{entries}}}\n"
        f"quorum {{\nprovider: corosync_votequorum\n{quorum}\n}}\n"
    )


@pytest.fixture(params=["with ha.cf", "without ha.cf"])
def root(request, short_path, monkeypatch):
    monkeypatch.delenv("CIB_file", raising=False)
    monkeypatch.setattr("ha.corosync.io.admission.START_TIMEOUT_S", 0)  # no corosync is about to start
    made = Root.choose(short_path / "n")
    made.config_dir.mkdir(parents=True)
    (made.config_dir / "nodeinfo").write_text("n1\n")
    made.corosync_conf.parent.mkdir(parents=True)
    made.corosync_conf.write_text(corosync_conf())
    made.corosync_authkey.write_bytes(bytes(256))
    if request.param == "with ha.cf":
        made.ha_cf.write_text("cluster_layer corosync\n")
    return made


def ha(root, *words):
    return CliRunner().invoke(main, [*words, "--root", root.prefix])


def view(members, nodes=THREE, *, quorate=False):
    listed = tuple(Member(name, 1) for name in members)
    return View(ViewId(7, "c"), listed, quorate, votes=dict.fromkeys(nodes, 1))


def ring(nodes, *, quorate, expected=3, quorum=2, withheld=""):
    return RingStatus(
        nodes=nodes, quorate=quorate, expected_votes=expected, total_votes=len(nodes), quorum=quorum, withheld=withheld
    )


def status_of_n1_alone(corosync, nodes=THREE):
    entries = "".join(f'<node id="{name}" uname="{name}"/>' for name in nodes)
    cib = (
        '<cib crm_feature_set="3.16.1" epoch="1" validate-with="pacemaker-3.9" have-quorum="0" dc-uuid="n1">'
        f"<configuration><crm_config/><nodes>{entries}</nodes><resources/><constraints/></configuration><status>"
        '<node_state id="n1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"/></status></cib>'
    )
    return status_of(view_of(cib.encode(), 1000), None, corosync)


@pytest.mark.parametrize(
    ("corosync", "nodes", "cause", "remedy"),
    [
        (Corosync(RingStatus(unavailable="corosync is stopped")), THREE, "not a member", "systemctl start corosync"),
        (
            Corosync(ring(("n1",), quorate=False), view(["n1"])), THREE, "corosync has 1 of 3 votes and needs 2",
            "corosync-quorumtool -e 1, then: ha membership go-on-without n2 n3",
        ),
        (
            Corosync(ring(THREE, quorate=True), view(["n1"])), THREE,
            "corosync has quorum, but the cluster manager does not run on n2, n3", "on n2, n3: ha cluster start",
        ),
        (
            Corosync(ring(("n1",), quorate=True, withheld="n2 is not fenced"), view(["n1"], THREE[:2])), THREE[:2],
            "corosync has quorum, but n2 is not fenced", "start n2 or repair the network",
        ),
        (
            Corosync(ring(("n1",), quorate=False, expected=2, quorum=1), view(["n1"], THREE[:2])), THREE[:2],
            "wait_for_all", "pcs quorum unblock, then: ha membership go-on-without n2",
        ),
        (Corosync(), THREE, "this partition has no quorum", "corosync-quorumtool -s"),
    ],
)  # fmt: skip
def test_the_first_problem_is_the_cause_of_missing_quorum(corosync, nodes, cause, remedy):
    problems = status_of_n1_alone(corosync, nodes).problems
    assert cause in problems[0].text and remedy in problems[0].remedy
    assert not any("tie_breaker" in each.text for each in problems)


def test_only_a_status_on_corosync_names_its_layer():
    first_lines = [next(status_lines(status_of_n1_alone(each), Screen())) for each in (Corosync(), None)]
    assert [line.partition(":")[0] for line in first_lines] == ["Cluster on corosync", "Cluster"]


LINES = [
    NodeLine(node="n1", kind="normal", state="active", links={}, node_id=10),
    NodeLine(node="n2", kind="normal", state="active", links={"0": True, "1": False}, node_id=20),
    NodeLine(node="n3", kind="normal", state="dead", links={"0": False, "1": False}, node_id=30),
]


def samples(reported, event):
    answers = {"ccm": event, "heartbeat": Nodes(nodes=LINES, cluster_layer="corosync")}
    families = node_families.families_of(answers, {"corosync": not reported.unavailable}, ring=reported)
    return dict(line.rsplit(" ", 1) for line in render(families).splitlines() if not line.startswith("#"))


def test_the_corosync_metrics_are_corosyncs_own_figures():
    found = samples(ring(("n1", "n2"), quorate=True, expected=4), MembershipEvent(event="INVALID", view=view(["n1"])))
    assert found["ha_membership_quorate"] == "0"
    assert {
        name.removeprefix("ha_cluster_corosync_"): value for name, value in found.items() if "corosync" in name
    } == {
        'ha_up{module="corosync"}': "1",
        "quorate": "1",
        'quorum_votes{type="expected_votes"}': "4",
        'quorum_votes{type="highest_expected"}': "4",
        'quorum_votes{type="total_votes"}': "2",
        'quorum_votes{type="quorum"}': "2",
        "ring_errors": "1",
        'member_votes{node="n1",node_id="10"}': "1",
        'member_votes{node="n2",node_id="20"}': "1",
    }


def test_a_stopped_corosync_has_no_votes_and_no_links():
    found = samples(RingStatus(unavailable="corosync is not running"), MembershipEvent(event="EVICTED", view=None))
    assert {name: value for name, value in found.items() if "corosync" in name} == {
        'ha_up{module="corosync"}': "0",
        "ha_cluster_corosync_quorate": "0",
    }


@pytest.mark.parametrize(
    ("words", "how"),
    [
        ("node add n4", "corosync-cfgtool -R"),
        ("node add n4 --dry-run", "pcs cluster node add n4"),
        ("keys list", "corosync-keygen"),
        ("keys add", "corosync-keygen"),
        ("keys use 1", "corosync-keygen"),
        ("keys remove 1", "corosync-keygen"),
    ],
)
def test_what_belongs_to_corosync_says_how_it_is_done_there(root, words, how):
    done = ha(root, *words.split())
    assert done.exit_code == Exit.UNIMPLEMENTED and how in " ".join(done.output.split())


def test_a_stopped_node_takes_its_peers_from_corosync_conf(root):
    assert lifecycle.configured_nodes(root) == list(THREE)


def test_cl_status_reports_a_stopped_node(root, capsys):
    assert cl_status.main(["--root", root.prefix, "hbstatus"]) == cl_status.FAILURE
    assert "stopped" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("parts", "expected"),
    [
        ({}, []),
        ({"totem": "secauth: on"}, []),
        ({"totem": ""}, ["corosync does not authenticate"]),
        ({"totem": "crypto_hash: sha256"}, ["corosync does not encrypt"]),
        ({"links": 1}, ["one network only"]),
        ({"nodes": THREE[:2]}, ["neither of two nodes has quorum alone"]),
        ({"nodes": THREE[:2], "quorum": "two_node: 1"}, []),
        ({"nodes": THREE[:2], "quorum": "device {\nmodel: net\nvotes: 1\n}"}, []),
        ({"quorum": "two_node: 1\ndevice {\nmodel: net\n}"}, ["two_node cannot be combined with a quorum device"]),
        ({"quorum": "auto_tie_breaker: 1"}, ["with 3 votes, auto_tie_breaker needs wait_for_all"]),
        ({"quorum": "auto_tie_breaker: 1\nwait_for_all: 1"}, []),
        ({"nodes": ("n1", "n2", "n 3")}, ["invalid node name 'n 3'", UNNAMED]),
        ({"totem": "secauth: on # yes"}, ["corosync does not authenticate", COMMENT]),
    ],
)
def test_the_check_reads_corosync_conf_instead_of_ha_cf_and_authkeys(root, parts, expected):
    root.corosync_conf.write_text(corosync_conf(**parts))
    found = [each.what.split(": ")[1] for each in file_findings(root, node_config.load(root))]
    assert found == expected
    assert current_findings(root, None) == []


@pytest.mark.parametrize(("digest", "codes"), [("md5", ["fips"]), ("sha1", [])])
def test_fips_mode_forbids_md5(root, monkeypatch, digest, codes):
    monkeypatch.setattr(_hashlib, "get_fips_mode", lambda: 1)
    root.corosync_conf.write_text(corosync_conf(totem=f"crypto_cipher: aes256\ncrypto_hash: {digest}"))
    assert [each.code for each in current_findings(root, None)] == codes


@pytest.mark.parametrize(
    ("text", "mistake"),
    [
        ("totem {\n", "section totem is not closed"),
        (corosync_conf(THREE[1:]), "not in the node list"),
    ],
)
def test_a_mistake_in_corosync_conf_is_one_error(root, text, mistake):
    root.corosync_conf.write_text(text)
    done = ha(root, "config", "check", "--output-as", "json")
    errors = [each["text"] for each in json.loads(done.stdout)["problems"] if each["severity"] == "error"]
    assert done.exit_code == Exit.CONFIGURATION and len(errors) == 1 and mistake in errors[0], errors


@pytest.mark.parametrize(
    ("text", "mistake"),
    [
        (corosync_conf(totem="token: 5000 # slow"), ":4: invalid token '5000 # slow'"),
        (corosync_conf().replace("10.1.0.2", "fd00::2"), ":18: link 1 mixes IPv4 and IPv6"),
    ],
)
def test_the_check_and_then_the_status_report_what_corosync_refuses(root, text, mistake):
    root.corosync_conf.write_text(text)
    root.run_dir.mkdir(parents=True)
    assert f"error: {root.corosync_conf}{mistake}" in ha(root, "config", "check").output
    assert sum(mistake in each.what for each in current_findings(root, None)) == 1


def test_a_missing_quorum_provider_is_an_error(root):
    root.corosync_conf.write_text(corosync_conf().replace("provider", "#"))
    assert [each.what.split(": ")[1] for each in current_findings(root, None)] == ["corosync does not count votes"]


def test_an_edit_of_corosync_conf_outdates_the_last_check(root):
    before = last_result.files_stamp(root)
    root.corosync_conf.rename(root.corosync_conf.with_suffix(".old"))
    root.corosync_conf.write_text(corosync_conf(links=1))
    assert last_result.files_stamp(root) != before


def test_a_report_has_corosync_conf_and_never_its_key(root):
    root.corosync_conf.write_text(corosync_conf(totem=f"{ENCRYPTED}\n\tkey: {KEY}\r\n# key: the-old-key\nkeyfile: /k"))
    root.corosync_authkey.write_text("the cluster key")
    root.log_dir.mkdir(parents=True)
    (root.log_dir / "ha-log").write_text(f"an agent printed {KEY}\n")
    found = collect(root, 0)
    assert b"cluster_name: shop" in found.files["configuration/corosync.conf"]
    assert b"keyfile: /k" in found.files["configuration/corosync.conf"]
    everything = b"".join(found.files.values())
    assert not [secret for secret in (KEY, "the-old-key", "the cluster key") if secret.encode() in everything]
    assert not [remark for remark in found.remarks if "authkeys" in remark or "ha.cf" in remark]


@pytest.mark.parametrize("options", [{}, {"key_value": "hash"}])
def test_fence_scsi_asks_the_real_corosync_for_its_keys(root, options):
    assert key_source(root, "fence_scsi", "n2", options) == ({}, {})


@pytest.mark.parametrize(
    ("nodes", "quorum", "lost", "has_quorum", "detection_ms"),
    [
        (THREE, "", "n1", True, 3650 + 4380),
        (THREE[:2], "", "n1", False, None),
        (THREE[:2], "two_node: 1", "n1", True, 3000 + 3600),
        (THREE[:2], "device {\nmodel: net\nvotes: 1\n}", "n1", True, 3000 + 3600 + 30_000),
        (THREE[:2], "auto_tie_breaker: 1", "n1", False, None),
        (THREE[:2], "auto_tie_breaker: 1", "n2", True, None),
        (THREE[:2], "auto_tie_breaker: 1\nauto_tie_breaker_node: highest", "n1", True, 3000 + 3600),
        (THREE[:2], "auto_tie_breaker: 1\nauto_tie_breaker_node: 20 10", "n2", False, None),
    ],
)
def test_a_rehearsal_follows_corosyncs_rules(root, nodes, quorum, lost, has_quorum, detection_ms):
    root.corosync_conf.write_text(corosync_conf(nodes, quorum=quorum))
    form = {
        "nodes": {node: {} for node in nodes},
        "fencing": {"devices": {"power": {"agent": "stonith:fence_x", "params": {"pcmk_host_list": "n1 n2 n3"}}}},
        "resources": {"web": {"agent": "ocf:heartbeat:Dummy"}},
        "constraints": [{"location": {"resource": "web", "node": "n1", "score": 100}}],
    }
    source = read_source(root, configuration.parse_form(json.dumps(form).encode(), "test.yaml"))
    case = Stage(settle(source.cib, read_settings(root, nodes)[0], 1_000_000)).play(Fault((lost,)))
    assert case.has_quorum == has_quorum
    if detection_ms is not None:
        assert case.recovery.detection_ms == detection_ms + 1000
    if not has_quorum:
        assert any("quorum device" in reason.remedy for each in case.outcomes for reason in each.reasons)
