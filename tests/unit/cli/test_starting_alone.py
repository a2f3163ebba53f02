# SPDX-License-Identifier: GPL-2.0-or-later
"""What `ha status` and `ha config check` say about one of two nodes that needs proof to start alone."""

import pytest
from lxml import etree
from msgspec.structs import replace

from ha.ccm.msg import RingStatus
from ha.cli.ha.config_suggestions import suggestions
from ha.client.check.power_off import power_off_findings
from ha.client.status.corosync import Corosync
from ha.client.status.observations import Observations
from ha.client.status.verdict import judge
from ha.node_config import load
from ha.pe.view import view_of
from tests.unit.cli.test_for_people import CIB, node
from tests.unit.cli.test_power_off import cib_with
from tests.unit.cli.test_status_absent_peer import ALONE
from tests.unit.cli.test_verdict import NO_FINDINGS
from tests.unit.fake_node import running_node

REASON = "fence device d reports that n2 is on"


@pytest.mark.parametrize(("fencing", "is_shown"), [("true", True), ("false", False)])
def test_the_status_gives_the_devices_answer_and_the_way_out(fencing, is_shown):
    text = CIB.format(quorum="0", fencing=fencing, n2="false", n2_crmd="offline", n2_join="down")
    observed = Observations(fencing=replace(NO_FINDINGS, missing_proof={"n2": REASON}))
    (problem,) = (each for each in judge(view_of(text.encode(), 0), observed).problems if "no quorum" in each.text)
    assert (REASON in problem.text) == is_shown == problem.remedy.endswith("ha membership go-on-without n2")


@pytest.mark.parametrize(
    ("agent", "is_pair", "is_named"),
    [("fence_ipmilan", False, True), ("fence_ipmilan", True, False), ("fence_virsh", True, True)],
)
def test_a_short_deadtime_leaves_the_attribute_an_effect_in_a_pair(short_path, agent, is_pair, is_named):
    root, data = node(short_path), cib_with(f"stonith:{agent}", "meta", "true").encode()
    assert bool(list(power_off_findings(root, load(root), data, is_pair=is_pair))) == is_named


def with_option(text, option):
    name, _, value = option.partition("=")
    start = '<cluster_property_set id="o">'
    return text.replace(start, f'{start}<nvpair id="added" name="{name}" value="{value}"/>') if option else text


def with_device(votes):
    ring = RingStatus(quorate=votes == 2, has_device_vote=votes == 2, expected_votes=2, total_votes=votes, quorum=2)
    return {"corosync": Corosync(ring, ALONE)}


@pytest.mark.parametrize(
    ("layer", "option", "words"),
    [
        ({"has_tie_breaker": True}, "", "let a fence device fence it next time"),
        ({"has_tie_breaker": True}, "fence-absent-peer=true", "once a fence device has fenced n2"),
        (with_device(2), "", "let a fence device fence it next time"),
        (with_device(1), "", "corosync-quorumtool -e 1"),
    ],
)
def test_with_an_arbiter_the_status_names_what_is_missing(layer, option, words):
    text = with_option(CIB.format(quorum="0", fencing="true", n2="false", n2_crmd="offline", n2_join="down"), option)
    observed = Observations(fencing=replace(NO_FINDINGS, missing_proof={"n2": REASON}), **layer)
    (problem,) = (each for each in judge(view_of(text.encode(), 0), observed).problems if each.code == "no-quorum")
    assert words in problem.text + problem.remedy


TIE_BREAKER = "tie_breaker lease /shared"
WITH_SWITCH = cib_with("stonith:fence_ipmilan", "meta", "false")
WITHOUT_DEVICE = cib_with("lsb:other", "meta", "false")
ADVICE = {
    "default": (TIE_BREAKER, WITH_SWITCH, "let it fence its peer: ha option set fence-absent-peer=true"),
    "watchdog": (TIE_BREAKER, with_option(WITHOUT_DEVICE, "stonith-watchdog-timeout=-1"), "add a fence device"),
    "no-arbiter": ("", WITH_SWITCH, ""),
    "set": (TIE_BREAKER, with_option(WITH_SWITCH, "fence-absent-peer=true"), ""),
    "declined": (TIE_BREAKER, with_option(WITH_SWITCH, "fence-absent-peer=false"), ""),
    "ignore": (TIE_BREAKER, with_option(WITH_SWITCH, "no-quorum-policy=ignore"), ""),
    "no-fencing": (TIE_BREAKER, with_option(WITH_SWITCH, "stonith-enabled=false"), ""),
    "power-off": (TIE_BREAKER, cib_with("stonith:fence_ipmilan", "meta", "true"), ""),
}


@pytest.mark.parametrize(("line", "text", "words"), ADVICE.values(), ids=ADVICE)
def test_the_check_suggests_how_a_pair_with_an_arbiter_starts_unattended(short_path, line, text, words):
    with running_node(short_path, etree.fromstring(text)) as fake:
        fake.root.ha_cf.write_text(f"ucast eth0 192.0.2.1\nnode n1 n2\n{line}\n")
        remedy = "".join(each.remedy for each in suggestions(fake.root) if each.code == "no-unattended-start")
    assert words in remedy if words else not remedy
