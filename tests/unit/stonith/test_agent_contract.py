# SPDX-License-Identifier: GPL-2.0-or-later
"""The action, outlet and options that a fence agent is given, and the warnings of `ha config check` about them."""

from __future__ import annotations

import pytest

from ha.client.check.fence_traps import fence_traps
from ha.client.check.shared_result import takeover_threats
from ha.pe.view import view_of
from ha.stonith.model.device import AgentCapabilities, Device, parse_host_list, parse_host_map
from tests.unit.pe.small_cib import cib

SWITCH = AgentCapabilities(frozenset({"plug"}), frozenset({"on", "off", "reboot", "list"}), known=True)
UNDECLARED = AgentCapabilities(frozenset({"ip"}), frozenset({"off", "list"}), known=True)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (r"n3:My\ VM;n2:two", {"n3": "My VM", "n2": "two"}),
        (r"n1:a\;b n2=c\ \ d", {"n1": "a;b", "n2": "c  d"}),
        (r"n1:vm\:1;n2:a\=b", {"n1": "vm:1", "n2": "a=b"}),
        (r"n1:a\\ n2:b", {"n1": "a", "n2": "b"}),
        ("n1:a\\", {"n1": "a"}),
    ],
)
def test_escapes_in_a_host_map(text, expected):
    assert parse_host_map(text) == expected


def test_escaped_line_ends_in_a_host_list():
    assert Device("d", "fence_x", {"pcmk_host_list": r"n1\nN2, n3"}).host_list == {"n1", "n2", "n3"}


def test_an_agent_may_list_all_nodes_in_one_line():
    assert parse_host_list("n1,n2,n3;n4\n5,,OFF\n") == {"n1", "n2", "n3", "n4", "5"}


@pytest.mark.parametrize(
    ("parameters", "off", "reboot"),
    [
        ({"action": "off"}, "off", "off"),
        ({"action": "OFF"}, "off", "off"),
        ({"action": "poweroff"}, "off", "off"),
        ({"action": "reboot"}, "off", "reboot"),
        ({"action": "off", "pcmk_reboot_action": "cycle"}, "off", "cycle"),
        ({"action": "off", "pcmk_reboot_action": "status"}, "off", "off"),
        ({"pcmk_off_action": "on", "pcmk_on_action": "off"}, "on", "reboot"),
    ],
)
def test_a_configured_action_overrides_the_default(parameters, off, reboot):
    device = Device("d", "fence_x", parameters)
    assert (device.action_name("off"), device.action_name("reboot")) == (off, reboot)


@pytest.mark.parametrize("name", ["action", "pcmk_off_action", "pcmk_reboot_action"])
@pytest.mark.parametrize("value", ["status", "on", " On", '"monitor"', "list", "metadata", "validate-all", "enable"])
def test_an_action_that_does_not_power_off_is_never_used_for_fencing(name, value):
    device = Device("d", "fence_x", {name: value})
    assert (device.action_name("off"), device.action_name("reboot")) == ("off", "reboot")
    assert device.ignored_actions == [name]


def test_no_option_overrides_the_action():
    parameters = {"Action": "status", "option": "status", "stonith-timeout": "20", "plugin": "null"}
    options = Device("d", "fence_legacy", parameters).options("off", "n3", SWITCH)
    assert options == {"plugin": "null", "nodename": "n3"}


def test_action_names_of_a_plugin_are_translated():
    device = Device("d", "external/x", {"pcmk_reboot_action": "reset", "pcmk_monitor_action": "status"})
    assert (device.action_name("reboot"), device.action_name("monitor")) == ("reboot", "monitor")


@pytest.mark.parametrize(("hosts", "nodename"), [("n3", "10.0.0.3"), ("n2 n3", "n3"), ("", "n3")])
def test_a_configured_nodename_applies_only_to_a_single_node_device(hosts, nodename):
    device = Device("d", "fence_kdump", {"nodename": "10.0.0.3", "pcmk_host_list": hosts})
    assert device.options("off", "n3", UNDECLARED) == {"nodename": nodename}


def test_a_mapped_outlet_reaches_an_agent_that_declares_no_port():
    device = Device("d", "fence_x", {"pcmk_host_map": "n3:7", "pcmk_host_check": "Dynamic-List"})
    assert device.options("off", "n3", UNDECLARED) == {"nodename": "n3", "port": "7"}
    assert device.must_list(UNDECLARED)


def test_host_argument_none_is_case_insensitive():
    device = Device("d", "fence_x", {"pcmk_host_map": "n3:7", "pcmk_host_argument": "NONE"})
    assert device.options("off", "n3", SWITCH) == {"nodename": "n3"}


def warnings(agent, parameters, provides="unfencing"):
    pairs = "".join(f'<nvpair id="p-{name}" name="{name}" value="{value}"/>' for name, value in parameters.items())
    device = (
        f'<primitive id="dev" class="stonith" type="{agent}"><instance_attributes id="p">{pairs}</instance_attributes>'
        f'<meta_attributes id="m"><nvpair id="m-p" name="provides" value="{provides}"/></meta_attributes></primitive>'
    )
    return [each.text for each in fence_traps(cib(resources=device))]


SCSI = {"sg_persist_path": "/bin/sh", "sg_turs_path": "sh"}
MPATH = {"mpathpersist_path": "/bin/sh", "devices": "/dev/mapper/a", "pcmk_host_map": "n1:1;n2:2b"}


@pytest.mark.parametrize(
    ("agent", "parameters"),
    [("fence_scsi", SCSI), ("fence_scsi", SCSI | {"key_value": "hash"}), ("fence_mpath", MPATH),
     ("fence_scsi", SCSI | {"key": "1", "pcmk_host_list": "n1"}), ("fence_apc", {"action": "off"})],
)  # fmt: skip
def test_a_complete_device_gets_no_warning(agent, parameters):
    assert warnings(agent, parameters) == []


@pytest.mark.parametrize(
    ("agent", "parameters", "words"),
    [
        ("fence_apc", {"action": "status"}, "dev: action=status is ignored"),
        ("fence_apc", {"pcmk_host_map": "n1:1,2;n2:2,3"}, "gives n1 and n2 the outlet 2, so it can fence neither"),
        ("fence_apc", {"pcmk_reboot_action": "on"}, "dev: pcmk_reboot_action=on is ignored"),
        ("fence_scsi", SCSI | {"sg_persist_path": "/absent/sg_persist"}, "needs /absent/sg_persist"),
        ("fence_scsi", SCSI | {"key": "1"}, "same reservation key for n1, n2"),
        ("fence_mpath", MPATH | {"mpathpersist_path": "/absent/mp"}, "needs /absent/mp"),
        ("fence_mpath", MPATH | {"devices": ""}, "lacks the parameter devices"),
        ("fence_mpath", MPATH | {"pcmk_host_map": ""}, "no valid reservation key for n1, n2"),
        ("fence_mpath", MPATH | {"pcmk_host_map": "n1:0x1;n2:2"}, "no valid reservation key for n1 "),
        ("fence_mpath", MPATH | {"pcmk_host_map": "n1:1;n2:1"}, "same reservation key for n1, n2"),
    ],
)
def test_the_check_reports_incomplete_device_settings(agent, parameters, words):
    (warning,) = warnings(agent, parameters)
    assert words in warning


def test_a_shared_outlet_is_shown_in_every_status():
    pair = '<nvpair id="d-map" name="pcmk_host_map" value="n1:1;n2:1"/>'
    values = f'<instance_attributes id="d-params">{pair}</instance_attributes>'
    data = cib(resources=f'<primitive id="dev" class="stonith" type="fence_apc">{values}</primitive>')
    threats = takeover_threats("n1", view_of(data, 0), fence_traps(data))
    assert [each.id for each in threats] == ["fence-device-setting:dev,shared-outlet"]


def test_two_names_of_one_node_may_share_an_outlet():
    assert warnings("fence_apc", {"pcmk_host_map": "n1:1;n1.example.org:1;n2:2"}) == []


def test_the_check_reports_missing_unfencing():
    (warning,) = warnings("fence_scsi", SCSI, provides="")
    assert "provides=unfencing" in warning
