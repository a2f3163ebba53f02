# SPDX-License-Identifier: GPL-2.0-or-later
"""Which settings keep a server from being promoted, stop a primary, or only get a warning."""

from pathlib import Path

import pytest

from ha.postgresql.settings import CONFIRMERS, SOURCE, Setting, Settings, forced_settings

ROLE_FILE, AUTO = "/etc/main/conf.d/zz-heartbeat-role.conf", "/data/postgresql.auto.conf"
REPLICAS = ["n2", "n3"]
HEALTHY = (
    Setting(SOURCE, "", ROLE_FILE),
    Setting(CONFIRMERS, 'ANY 1 ("n2", "n3")', ROLE_FILE),
    Setting("synchronous_commit", "on", "command line"),
    Setting("fsync", "on", "default"),
)


def having(*changed, **lists):
    return Settings(Path(ROLE_FILE), {each.name: each for each in (*HEALTHY, *changed)}, **lists)


def danger(settings, is_sole_copy=False):
    return settings.danger_to_commits(REPLICAS, is_sole_copy=is_sole_copy)


def test_the_recipe_and_stricter_values_have_no_problem():
    strict = Setting("synchronous_commit", "remote_apply", AUTO)
    settings = having(strict, of_roles=(strict, Setting("synchronous_commit", "True", "ROLE shop")))
    assert (settings.obstacle_to_promotion(), danger(settings), settings.warning()) == (None, None, None)


@pytest.mark.parametrize(
    ("setting", "message"),
    [
        (Setting(CONFIRMERS, "", "default"), "include_dir = 'conf.d'"),
        (Setting(CONFIRMERS, "", AUTO), "ALTER SYSTEM RESET synchronous_standby_names"),
        (Setting(CONFIRMERS, "", "/etc/main/postgresql.conf"), "also set in /etc/main/postgresql.conf"),
        (Setting(CONFIRMERS, "*", AUTO), "also set in"),
        (Setting(CONFIRMERS, "ANY 1 (n2, backup)", AUTO), "also set in"),
        (Setting("synchronous_commit", "remote_write", AUTO), "synchronous_commit is remote_write"),
        (Setting("fsync", "off", AUTO), "fsync is off"),
    ],
)
def test_a_server_with_unprotected_commits_neither_becomes_nor_stays_the_primary(setting, message):
    assert message in str(having(setting).obstacle_to_promotion())
    assert message in str(danger(having(setting)))


@pytest.mark.parametrize("value", ["n2", "N2, n3", 'any 2 ("n2", n3)', "FIRST 1(n3)", "1 (n2)"])
def test_a_primary_whose_commits_still_wait_for_a_replica_goes_on(value):
    settings = having(Setting(CONFIRMERS, value, AUTO), Setting(SOURCE, "host=old", AUTO))
    assert settings.obstacle_to_promotion() and not danger(settings)


def test_the_sole_copy_needs_no_replica_but_its_disk():
    assert not danger(having(Setting(CONFIRMERS, "", AUTO)), is_sole_copy=True)
    assert danger(having(Setting("fsync", "off", AUTO)), is_sole_copy=True)


def test_a_weak_value_of_a_role_or_a_database_is_only_a_warning():
    of_role = having(of_roles=(Setting("synchronous_commit", "OFF", "ROLE ALL IN DATABASE shop"),))
    assert of_role.warning().remedy == "run ALTER ROLE ALL IN DATABASE shop RESET synchronous_commit"
    assert not of_role.obstacle_to_promotion() and not danger(of_role)


@pytest.mark.parametrize(("configured", "forced"), [("off", "on"), ("local", "on"), ("remote_apply", "remote_apply")])
def test_the_command_line_raises_synchronous_commit_and_never_lowers_it(configured, forced):
    assert forced_settings(configured).items() >= {"synchronous_commit": forced, "fsync": "on"}.items()


def test_a_target_that_a_restore_has_left_is_overridden_and_otherwise_prevents_the_promotion():
    assert forced_settings("on")["recovery_target_time"] == ""
    settings = having(Setting("recovery_target_time", "2020-01-01", AUTO))
    assert "recovery_target_time is set in" in str(settings.obstacle_to_promotion()) and not danger(settings)
    assert not having(Setting("recovery_target_time", "", "command line")).obstacle_to_promotion()
