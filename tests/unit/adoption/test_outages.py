# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha cluster adopt --check` names a difference that can cost an outage if, and only if, it concerns the cluster."""

import pytest
from msgspec.structs import replace

from ha.admin.adoption import node_check, outages
from ha.admin.kit.cib_text import parsed, view
from ha.client.check.examination import cib_findings
from ha.root import Root
from tests.unit.adoption.fake_cluster import CIB, MEMBERSHIP, with_options

PAIR, TRIO = (2, "two_node: 1"), (3, "")
DB = '<primitive id="db" class="ocf" provider="pacemaker" type="Dummy"/>'
POWER = ("reboot", "off", "status")


def meta(name, value):
    return f'<meta_attributes id="m"><nvpair id="m-1" name="{name}" value="{value}"/></meta_attributes>'


def db_with(name, value):
    return CIB.replace(DB, f"{DB[:-2]}>{meta(name, value)}</primitive>")


def unprobed(text, score):
    location = f'<rsc_location id="l" rsc="db" node="n2" score="{score}" resource-discovery="never"/>'
    return text.replace("<constraints>", f"<constraints>{location}")


PROMOTABLE = CIB.replace(DB, f'<clone id="dbs">{meta("promotable", "true")}{DB}</clone>').replace(
    '="db" then', '="dbs" then'
)
MIGRATING = db_with("allow-migrate", "true")


def with_device(votes, algorithm):
    return f"device {{\nmodel: net\n{votes}\nnet {{\nhost: 127.0.0.9\nalgorithm: {algorithm}\n}}\n}}"


@pytest.fixture
def check(tmp_path, monkeypatch):
    """Return a function that gives the findings on n1 by their codes, for a (node count, quorum section) and a CIB."""
    monkeypatch.setattr(node_check, "_findings", lambda *_: ())  # those of `ha config check`, which is slow
    monkeypatch.setattr(node_check, "_system", lambda *_: ())

    def write(name, text):
        path = tmp_path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def run(quorum, text=CIB, *, actions=POWER, parameter="plug", rmd_cf="", **options):
        size, lines = quorum
        nodes = (f"node {{\nname: n{n}\nnodeid: {n}\nring0_addr: 127.0.0.{n}\n}}\n" for n in range(1, size + 1))
        write(
            "etc/corosync/corosync.conf", "totem {\nversion: 2\ncluster_name: lab\n}\n"
            f"quorum {{\nprovider: corosync_votequorum\n{lines}\n}}\nnodelist {{\n{''.join(nodes)}}}\n",
        )  # fmt: skip
        write("etc/ha.d/nodeinfo", "n1\n")
        write("etc/ha.d/rmd.cf", rmd_cf)
        listed = "".join(f'<action name="{each}"/>' for each in actions)
        declared = f'<parameters><parameter name="{parameter}"><content type="string"/></parameter></parameters>'
        metadata = f'<resource-agent name="fence_own">{declared}<actions>{listed}</actions></resource-agent>'
        write("usr/sbin/fence_own", f"#!/bin/sh\necho '{metadata}'\n").chmod(0o755)
        data = with_options(text.replace("fence_apc", "fence_own").encode(), **options)
        report = node_check.report(Root(str(tmp_path)), "Heartbeat", "n1", data)
        found = (*report.concerns, *outages.of_cluster(parsed(data), view(data), report.membership))
        assert report.membership is not None, found
        return {each.code: each.text for each in found}

    return run


@pytest.mark.parametrize(
    ("quorum", "text", "settings", "codes"),
    [
        (PAIR, CIB, {}, set()),
        (TRIO, CIB, {}, set()),
        (PAIR, CIB, {"actions": ("on", "off")}, {"quorum-of-two"}),
        (PAIR, CIB, {"actions": ("on", "off"), "no_quorum_policy": "freeze"}, set()),
        (PAIR, CIB, {"stonith_watchdog_timeout": "10"}, set()),
        (TRIO, CIB, {"actions": ("on", "off")}, set()),
        (PAIR, PROMOTABLE, {}, {"change-waits-for-fencing"}),
        (PAIR, PROMOTABLE, {"stonith_enabled": "false", "no_quorum_policy": "ignore"}, {"no-writes-without-quorum"}),
        (TRIO, PROMOTABLE, {}, set()),
        (TRIO, PROMOTABLE, {"no_quorum_policy": "freeze"}, {"no-writes-without-quorum"}),
        (TRIO, CIB, {"no_quorum_policy": "ignore"}, set()),
        (TRIO, CIB, {"startup_fencing": "false"}, {"stored-status"}),
        ((3, "wait_for_all: 1"), CIB, {"startup_fencing": "false"}, set()),
        (PAIR, CIB, {"startup_fencing": "false"}, set()),
        (PAIR, CIB, {"startup_fencing": "false", "no_quorum_policy": "ignore"}, {"stored-status"}),
        ((2, "two_node: 1\nwait_for_all: 0"), CIB, {}, {"starting-alone"}),
        ((2, "two_node: 1\nwait_for_all: 0"), CIB, {"no_quorum_policy": "ignore"}, set()),
        ((4, "auto_tie_breaker: 1"), CIB, {}, {"starting-alone"}),
        ((4, "auto_tie_breaker: 1\nwait_for_all: 1"), CIB, {}, set()),
        ((4, "last_man_standing: 1"), CIB, {}, set()),
        ((5, "last_man_standing: 1"), CIB, {}, {"minority"}),
        ((3, with_device("", "lms")), CIB, {}, {"minority", "quorum-device"}),
        ((4, with_device("votes: 1", "ffsplit")), CIB, {}, {"quorum-device"}),
        ((4, "wait_for_all: 1\n" + with_device("votes: 1", "ffsplit")), CIB, {}, set()),
        ((4, with_device("votes: 1", "ffsplit")), CIB, {"no_quorum_policy": "ignore"}, set()),
        (TRIO, MIGRATING, {}, set()),
        (TRIO, MIGRATING, {"enable_startup_probes": "false"}, {"migration-target-is-probed"}),
        (TRIO, unprobed(MIGRATING, "10"), {}, {"migration-target-is-probed"}),
        (TRIO, unprobed(MIGRATING, "-INFINITY"), {}, set()),
        (TRIO, unprobed(CIB, "10"), {}, set()),
        (TRIO, CIB, {"shutdown_escalation": "1h"}, {"stop-before-leaving"}),
        (TRIO, CIB, {"shutdown_escalation": "1h", "rmd_cf": "leave_timeout_ms 3600000\n"}, set()),
        (TRIO, CIB, {"rmd_cf": "leave_timeout_ms 600000\n"}, set()),
        (TRIO, CIB, {"parameter": "nodeid"}, {"no-nodeid"}),
        (TRIO, CIB.replace("pcmk_host_list", "nodeid"), {"parameter": "nodeid"}, set()),
    ],
    ids=lambda value: "" if isinstance(value, str) else None,
)
def test_what_concerns_a_cluster(check, quorum, text, settings, codes):
    assert check(quorum, text, **settings).keys() == codes


def test_a_dummy_device_is_named_while_fencing_is_enabled():
    def codes(**options):
        data = with_options(CIB.replace("fence_apc", "fence_dummy").encode(), **options)
        return [each.code for each in outages.of_cluster(parsed(data), view(data), None)]

    assert (codes(), codes(stonith_enabled="false")) == (["target-keeps-running"], [])


@pytest.mark.parametrize(
    ("quorum", "text", "policy", "recovery", "survivor"),
    [
        (TRIO, CIB, "stop", "takeover grace", ""),
        (TRIO, CIB, "freeze", "does not recover them", ""),
        (PAIR, CIB, "stop", "does not recover them", "keeps its own"),
        (PAIR, db_with("requires", "nothing"), "stop", "takeover grace", "stops its own"),
    ],
    ids=["three", "frozen", "two", "two-with-requires"],
)
def test_without_fencing(check, quorum, text, policy, recovery, survivor):
    found = check(quorum, text, stonith_enabled="false", no_quorum_policy=policy)
    assert recovery in found["no-fencing"]
    assert survivor in found["two-nodes"] if survivor else "two-nodes" not in found


def test_restart_type_is_among_the_findings_about_the_cib(tmp_path):
    data = db_with("restart-type", "restart").encode()
    assert any("restart-type" in each.what for each in cib_findings(Root(str(tmp_path)), data, view(data)))


def test_remedies_fit_an_agent_that_changes_the_configuration():
    def remedies(text, **options):
        data = with_options(text.encode(), **options)
        found = outages.of_cluster(parsed(data), view(data), replace(MEMBERSHIP, has_two_node=True))
        return " ".join(each.remedy for each in found)

    assert ["=ignore" in remedies(each, stonith_enabled="false") for each in (CIB, PROMOTABLE)] == [True, False]
    drbd = PROMOTABLE.replace('provider="pacemaker" type="Dummy"/>', 'provider="linbit" type="drbd"/>')
    assert ["--timeout" in remedies(each) for each in (PROMOTABLE, drbd)] == [False, True]
