# SPDX-License-Identifier: GPL-2.0-or-later
"""--op, --monitor and --stopped of `ha resource`, on a CIB file."""

import pytest

from tests.unit.cli.test_verbs import file as file
from tests.unit.cli.test_verbs import found, ha


def operations(file, name="x"):
    return [{k: v for k, v in op.items() if k != "id"} for op in found(file, f"//*[@id='{name}']/operations/op")]


def apply(file, text):
    (form := file.with_name("cluster.yaml")).write_text(text)
    ha(f"apply {form} --yes")


def test_an_op_keeps_the_advice_for_the_rest(file):
    ha("resource create y Dummy")
    ha("resource create x Dummy --op stop.timeout=2min")
    advised = operations(file, "y")
    assert operations(file) == [op | {"timeout": "2min"} if op["name"] == "stop" else op for op in advised] != advised


def test_set_adds_changes_and_removes(file):
    before = operations(file, "a")
    ha("resource set a --op monitor:1h.params.OCF_CHECK_LEVEL=10 --op reload.timeout=5s")
    assert found(file, "//op[@interval='1h']/instance_attributes/nvpair/@value") == ["10"]
    ha("resource set a --unset-op reload.timeout")
    assert {"name": "reload", "interval": "0s"} in operations(file, "a")
    ha("resource set a --unset-op monitor:60min --unset-op reload")
    assert operations(file, "a") == before


@pytest.mark.parametrize("removed", ["stop", "stop.timeout"])
def test_a_removed_timeout_becomes_the_advice_or_the_users_default(file, short_path, removed):
    (units := short_path / "etc/systemd/system").mkdir(parents=True)
    (units / "shop.service").touch()
    ha("resource create x systemd:shop --op stop.timeout=5s")
    ha(f"resource set x --unset-op {removed}")
    assert found(file, "//*[@id='x']//op[@name='stop']/@timeout") == ["100s"]
    apply(file, "defaults: {operation: {timeout: 10min}}")
    ha(f"resource set x --unset-op {removed}")
    ha("resource set x --op stop.on-fail=block")
    assert found(file, "//*[@id='x']//op[@name='stop']/@timeout") == []


def test_monitors_are_selected_by_role_or_interval(file):
    ha("resource create x Dummy --promotable --monitor 10s")
    ha("resource set x-clone --monitor 5s --op monitor:promoted.timeout=7s --op monitor.timeout=8s")
    assert [(op["interval"], op["timeout"]) for op in operations(file)[:2]] == [("5s", "8s"), ("9s", "7s")]
    assert "same interval" in ha("resource set x --monitor 9s", 78)
    ha("resource set x --op monitor:1h.timeout=1min")
    assert "monitor:5s.interval or monitor:1h.interval" in ha("resource set x --monitor 3s", 64)
    ha("resource set x --monitor false")
    assert [op["interval"] for op in operations(file) if op["name"] == "monitor"] == ["0s"]


def test_tolerate_timeouts_is_a_key_of_an_operation(file):
    ha("resource create x Dummy --promotable --op monitor.tolerate-timeouts=2")
    assert found(file, "//op/meta_attributes/nvpair[@name='tolerate-timeouts']/@value") == ["2", "2"]
    assert "from 0 to 999" in ha("resource set x --op monitor.tolerate-timeouts=-1", 78)
    ha("resource set x --unset-op monitor.tolerate-timeouts")
    assert found(file, "//nvpair[@name='tolerate-timeouts']") == []


@pytest.mark.parametrize(("created", "changed", "intervals"), [
    ("--meta check-tcp=127.0.0.1:1", "", ["4s"]), ("", "", ["4s"]), ("--promotable", "", ["4s", "3s"]),
    ("--monitor 30s", "", ["30s"]), ("", "--monitor 10s", ["10s"]), ("", "--op monitor.interval=10s", ["10s"]),
    ("--monitor false", "", ["0s"]), ("--stopped", "--meta check-failures=2", ["9s"]),
    ("--meta check-tcp=127.0.0.1:1 --monitor 10s", "", ["10s"]),
])  # fmt: skip
def test_a_new_check_shortens_only_an_advised_interval(file, created, changed, intervals):
    ha(f"resource create x Dummy {created}")
    before = operations(file)
    output = ha(f"resource set x --meta check-tcp=127.0.0.1:2 {changed}")
    assert [op["interval"] for op in operations(file) if op["name"] == "monitor"] == intervals
    assert (f"shortens the monitor's interval from 10s to {intervals[0]}" in output) == (operations(file) != before)


def test_a_new_check_brings_a_monitor_and_leaves_a_template_alone(file):
    apply(
        file, "resources: {t: {is-template: true, agent: Dummy}, x: {template: t}, y: {agent: Dummy, operations: []}}"
    )
    ha("resource set y --unset-op monitor")
    for name, warning in (("x", "from 10s to 4s"), ("y", "adds a monitor with the interval 4s")):
        assert warning in ha(f"resource set {name} --meta check-tcp=127.0.0.1:1")
    assert found(file, "//*[@id='t' or @id='x' or @id='y']//op[@name='monitor']/@interval") == ["10s", "4s", "4s"]


def test_a_template_is_overridden_and_not_changed(file):
    apply(
        file, "resources: {t: {is-template: true, agent: Dummy, operations: {stop: {timeout: 9s}}}, x: {template: t}}"
    )
    ha("resource set x --op stop.on-fail=block")
    assert operations(file, "t")[0] == {"name": "stop", "interval": "0s", "timeout": "9s"}
    assert operations(file) == [{"name": "stop", "interval": "0s", "timeout": "9s", "on-fail": "block"}]


@pytest.mark.parametrize("verb", ["create x Dummy", "set a"])
@pytest.mark.parametrize(
    ("setting", "code", "text"),
    [
        ("stop.timeout", 2, "expected ACTION.KEY=VALUE"),
        ("timeout=5s", 64, "expected ACTION.KEY"),
        (".timeout=5s", 64, "expected ACTION.KEY"),
        ("stop.name=start", 64, "cannot be changed"),
        ("stop.timout=5s", 78, "did you mean 'timeout'?"),
        ("stop.timeout=soon", 78, "invalid duration 'soon'"),
        ("stop.timeout=", 78, "invalid duration ''"),
        ("stop.on-fail=blok", 78, "did you mean 'block'?"),
        ("monitor:Promotd.timeout=5s", 78, "did you mean 'Promoted'?"),
    ],
)
def test_a_mistake_changes_nothing(file, verb, setting, code, text):
    before = file.read_bytes()
    assert text in ha(f"resource {verb} --op {setting}", code)
    assert file.read_bytes() == before


@pytest.mark.parametrize("enabling", ["start x", "set x --meta target-role=Started", "set x --unset-meta target-role"])
def test_a_stopped_resource_gets_its_own_on_fail_when_it_is_started(file, enabling):
    ha("resource create y Dummy --op start.on-fail=standby --op stop.on-fail=fence")
    assert "warning" not in ha("resource create x Dummy --op start.on-fail=standby --stopped")
    ha("resource set x --op stop.on-fail=fence")
    assert found(file, "//*[@id='x']//op/@on-fail") == ["restart", "block"]
    ha(f"resource {enabling}")
    assert operations(file) == operations(file, "y")
    assert not found(file, "//op/*")
