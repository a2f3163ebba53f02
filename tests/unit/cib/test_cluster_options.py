# SPDX-License-Identifier: GPL-2.0-or-later
"""The values of cluster options, and that the scheduler, the crmd and stonithd agree on them."""

from __future__ import annotations

import pytest
from lxml import etree

from ha.cib.language.option_sets import cluster_options, next_reading_s, possible_values
from ha.cib.language.option_types import AUTO
from ha.cib.language.options import BY_NAME, OPTIONS, ClusterOptions
from ha.cib.model.acl import User, acls_apply_to
from ha.cib.model.pacemaker_copy import for_pacemaker
from ha.crm.model.configuration import read_configuration
from ha.pe.core.reading import read
from ha.stonith.model.configuration import parse_configuration

NEW_YEAR_S = 1_893_456_000
"""2030-01-01 00:00:00 UTC."""
FROM_NEW_YEAR = '<rule id="r"><date_expression id="d" operation="in_range" start="2030-01-01 00:00:00Z"/></rule>'


def option_set(id, settings, rule="", score=0):
    words = (word.split("=") for word in settings.split())
    pairs = "".join(f'<nvpair id="{id}-{name}" name="{name}" value="{value}"/>' for name, value in words)
    return f'<cluster_property_set id="{id}" score="{score}">{rule}{pairs}</cluster_property_set>'


def cib(*sets):
    return etree.fromstring(
        '<cib have-quorum="1" epoch="1" admin_epoch="0" num_updates="0"><configuration>'
        f"<crm_config>{''.join(sets)}</crm_config><nodes/><resources/><constraints/></configuration><status/></cib>"
    )


@pytest.mark.parametrize(
    ("name", "text", "expected"),
    [
        ("stonith-action", "poweroff", "off"),
        ("fencing-action", "PowerOff", "off"),
        ("stonith-action", "OFF", "off"),
        ("stonith-action", "Reboot", "reboot"),
        ("stonith-action", "on", "reboot"),
        ("no-quorum-policy", "Suicide", "fence"),
        ("no-quorum-policy", "panic", "stop"),
        ("placement-strategy", "Balanced", "balanced"),
        ("fencing-enabled", "No", False),
        ("fencing-enabled", "maybe", True),
        ("stonith-timeout", "5", 5_000),
        ("fencing-timeout", "PT2M", 120_000),
        ("stonith-timeout", "0", 60_000),
        ("stonith-timeout", "-5s", 60_000),
        ("fencing-watchdog-timeout", "20", 20_000),
        ("fencing-watchdog-timeout", "-1", AUTO),
        ("takeover-grace", "Auto", AUTO),
        ("takeover-grace", "0", 0),
        ("shutdown-escalation", "0", 1_200_000),
        ("fencing-max-attempts", "INFINITY", 1_000_000),
        ("fencing-reaction", "PANIC", "panic"),
        ("crmd-transition-delay", "2s", 2_000),
        ("crmd-integration-timeout", "1min", 60_000),
        ("fencing-disarmed-until", "1893456000000", 0),
        ("stop-removed-resources", "false", False),
        ("cancel-removed-actions", "false", False),
    ],
)
def test_values_are_normalised(name, text, expected):
    assert getattr(ClusterOptions({name: text}), BY_NAME[name].attribute) == expected


def test_each_name_belongs_to_one_option_and_each_default_is_valid():
    assert sum(len(option.names) for option in OPTIONS) == len(BY_NAME)
    assert all(option.kind.valid.accepts(option.default) for option in OPTIONS)


OFF = "stonith-action=poweroff stonith-timeout=5s stonith-watchdog-timeout=20 stonith-enabled=no"
OTHER = "stonith-action=reboot stonith-timeout=9s stonith-watchdog-timeout=30 stonith-enabled=yes"
NEWER_OFF = OFF.replace("stonith", "fencing")


@pytest.mark.parametrize(
    ("sets", "now_s"),
    [
        ([option_set("a", OFF)], 0),
        ([option_set("a", NEWER_OFF), option_set("cib-bootstrap-options", OTHER)], 0),
        ([option_set("cib-bootstrap-options", OFF), option_set("a", OTHER, score=9)], 0),
        ([option_set("a", OFF, score=2), option_set("b", OTHER, score=1)], 0),
        ([option_set("a", OTHER), option_set("b", OFF)], 0),
        ([option_set("a", OFF), option_set("b", OTHER, FROM_NEW_YEAR, 9)], NEW_YEAR_S - 1),
        ([option_set("a", OTHER), option_set("b", OFF, FROM_NEW_YEAR, 9)], NEW_YEAR_S),
    ],
)
def test_the_scheduler_and_the_daemons_read_the_same(sets, now_s):
    root = cib(*sets)
    crmd, stonithd = read_configuration(root[0], now_s), parse_configuration(etree.tostring(root), now_s).options
    scheduler = read(root, now_s)
    assert (scheduler.fence_action, crmd.fences_off, stonithd.fences_off) == ("off", True, True)
    assert scheduler.options.fencing_timeout_ms == crmd.fencing_timeout_ms == stonithd.timeout_ms == 5_000
    assert crmd.watchdog_wait_ms == stonithd.watchdog_wait_ms == 20_000
    assert not (scheduler.fencing_enabled or crmd.stonith_enabled or stonithd.enabled)


def test_options_under_a_rule_are_read_again_when_it_may_change():
    rule = FROM_NEW_YEAR.replace("00:00:00Z", "00:00:10Z")
    configuration = cib(option_set("a", "maintenance-mode=true", rule))[0]
    assert next_reading_s(configuration, NEW_YEAR_S - 3_590) == NEW_YEAR_S - 3_540
    assert next_reading_s(configuration, NEW_YEAR_S) == NEW_YEAR_S + 10
    assert next_reading_s(cib(option_set("a", "maintenance-mode=true"))[0], NEW_YEAR_S) is None
    assert not cluster_options(configuration, None).maintenance_mode


@pytest.mark.parametrize(
    ("sets", "expected"),
    [
        ([], ["reboot"]),
        ([option_set("a", "stonith-action=OFF", FROM_NEW_YEAR)], ["off", "reboot"]),
        ([option_set("a", "stonith-action=reboot"), option_set("b", "fencing-action=off")], ["off"]),
        ([option_set("a", "stonith-action=off"), option_set("b", "fencing-action=off", FROM_NEW_YEAR)], ["off", "off"]),
    ],
)
def test_the_values_that_rules_could_give(sets, expected):
    assert possible_values(cib(*sets)[0], ClusterOptions.fencing_action) == expected


def test_acls_follow_the_order_of_sets_and_never_depend_on_the_time():
    user = User("alice")
    assert acls_apply_to(cib(option_set("a", "enable-acl=true", FROM_NEW_YEAR)), user)
    assert acls_apply_to(cib(option_set("a", "enable-acl=false"), option_set("b", "enable-acl=yes")), user)
    assert not acls_apply_to(cib(option_set("a", "enable-acl=true"), option_set("b", "enable-acl=no")), user)


def test_the_copy_for_pacemaker_keeps_the_values_in_effect():
    root = cib(
        option_set("cib-bootstrap-options", "stonith-enabled=false no-quorum-policy=fence"),
        option_set("a", "fencing-enabled=true fencing-action=PowerOff fencing-watchdog-timeout=20"),
    )
    pairs = etree.fromstring(for_pacemaker(etree.tostring(root), {}, ())).iter("nvpair")
    assert [f"{pair.get('name')}={pair.get('value')}" for pair in pairs] == [
        "no-quorum-policy=suicide", "stonith-enabled=true", "stonith-action=off", "stonith-watchdog-timeout=20",
    ]  # fmt: skip
