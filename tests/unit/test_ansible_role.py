# SPDX-License-Identifier: GPL-2.0-or-later
"""The decisions of the Ansible role, which need no Ansible. The nodes' ha.cf is what `ha cluster init` writes."""

import ast
import re
import runpy
import shlex

import pytest
from ruamel.yaml import YAML

from ha.admin.setup import corosync
from ha.admin.setup.plan import read_node, render_ha_cf
from tests.documents import REPOSITORY

ROLE = REPOSITORY / "init/ansible/heartbeat_ha"
make_plan = runpy.run_path(str(ROLE / "filter_plugins/heartbeat_ha_plan.py"))["plan"]
RESULTS = runpy.run_path(str(ROLE / "filter_plugins/heartbeat_ha_results.py"))
failures = RESULTS["failures"]
SURVEY = runpy.run_path(str(ROLE / "files/survey.py"))
lines_of = SURVEY["lines_of"]
NAMES = ["n1", "n2", "n3"]
NODES = [read_node(f"{name}=192.0.2.{name[1]}") for name in NAMES]
VIEW = {"quorum": True, "nodes": NAMES, "away": [], "unclean": []}
SETTINGS = {
    "cluster_name": "demo", "config": "", "layer": "heartbeat", "profile": "vm", "directives": ["debug  1 # why"],
    "node_name": "", "start_at_boot": True,
}  # fmt: skip
EMPTY = {
    "package": "absent", "version": "1", "missing": [], "files": [], "ha_cf": [], "corosync": None, "view": None,
    "key_digests": {"heartbeat": [], "corosync": []}, "is_running": False, "starts_at_boot": False,
    "awaits_reload": False,
}  # fmt: skip
STOPPED = EMPTY | {
    "package": "installed",
    "starts_at_boot": True,
    "ha_cf": render_ha_cf(NODES, NODES[0], lambda _: "eth0", "demo", "vm", ["debug 1"]).splitlines(),
    "key_digests": {"heartbeat": ["a"], "corosync": ["b"]},
}
MEMBER = STOPPED | {"is_running": True, "view": VIEW}
ON_COROSYNC = MEMBER | {
    "ha_cf": corosync.render_ha_cf("demo", "vm", ["debug 1"]).splitlines(),
    "corosync": {"name": "demo", "nodes": {node.name: [str(node.addresses[0])] for node in NODES}},
}


def plan(*states, **settings):
    """Return the plan for the hosts n1, n2 and so on. None is a host that the play lacks."""
    hosts = {f"n{number}": state for number, state in enumerate(states, 1)}
    surveys = {
        name: {"name": name, "settings": {**SETTINGS, "addresses": [f"192.0.2.{name[1]}"], **settings}, **state}
        for name, state in hosts.items()
        if state
    }
    return make_plan(surveys, list(hosts))


def test_empty_hosts_become_a_cluster():
    made = plan(EMPTY, EMPTY, EMPTY)
    assert (made["creates"], made["start"], made["add"], made["unnamed"]) == (True, [["n1"], ["n2", "n3"]], [], [])


def test_without_a_profile_the_machines_decide_the_times_of_a_new_cluster():
    assert "--profile" not in plan(EMPTY, EMPTY, profile="")["init"]
    trials = [{"rc": 0, "stdout": f'{{"machine_kind": "{kind}"}}'} for kind in ("physical", "virtual", "physical")]
    assert RESULTS["machine_options"]([*trials, {"skipped": True}]) == "--machine-kind=physical --machine-kind=virtual"


@pytest.mark.parametrize(("profile", "lines"), [("default", []), ("vm", ["deadtime 7"]), ("vm", [])])
def test_without_a_profile_an_existing_cluster_keeps_its_times(profile, lines):
    ha_cf = render_ha_cf(NODES, NODES[0], lambda _: "eth0", "demo", profile, [*lines, "debug 1"])
    nodes = [MEMBER | {"ha_cf": ha_cf.splitlines()}] * 3
    assert plan(*nodes, profile="")["steps"] == {}
    assert "differ in deadtime" in plan(*nodes, profile="", directives=["debug 1", "deadtime 9"])["refusals"][0]


def test_a_finished_cluster_needs_nothing():
    assert plan(MEMBER, MEMBER, MEMBER)["steps"] == plan(None, MEMBER, None)["steps"] == {}
    assert plan(*[ON_COROSYNC] * 3, layer="corosync")["steps"] == {}


@pytest.mark.parametrize(
    "directives",
    [
        ["debug 1\ndeadtime 20\n"],
        ["debug 1\r\n\r\n  deadtime 20", "initdead 60"],
        ["# why\ndebug 1 # and why\ndeadtime 20"],
        ["debug 1 # a form feed \f or a line separator \u2028 does not end a comment"],
        ["debug 1", "ucast eth0 198.51.100.7"],
    ],
)
def test_the_second_run_accepts_the_directives_that_the_first_wrote(directives, tmp_path):
    arguments = shlex.split(plan(EMPTY, EMPTY, EMPTY, directives=directives)["init"])
    given = [each.removeprefix("--directive=") for each in arguments if each.startswith("--directive=")]
    written = render_ha_cf(NODES, NODES[0], lambda _: "eth0", "demo", "vm", given)
    (tmp_path / "ha.cf").write_text(written.replace("eth0", "ens3"), "utf-8")  # as `ha cluster join` adapts it
    node = MEMBER | {"ha_cf": lines_of(tmp_path / "ha.cf")}
    assert plan(node, node, node, directives=directives).get("steps") == {}
    assert "differ in" in plan(node, node, node, directives=[])["refusals"][0]


@pytest.mark.parametrize("is_running", [True, False])
@pytest.mark.parametrize("layer", ["heartbeat", "corosync"])
@pytest.mark.parametrize("names", [["n3", "n1", "n4", "n2"], ["n2", "n1"], ["n1"]])
def test_a_cluster_whose_nodes_were_changed_fits_an_inventory_in_another_order(names, layer, is_running):
    nodes = [read_node(f"{name}=192.0.2.{name[1]}") for name in names]
    node = (MEMBER | {"view": VIEW | {"nodes": names}}) if is_running else STOPPED
    if layer == "corosync":
        listed = {each.name: [str(each.addresses[0])] for each in nodes}
        node = node | {"ha_cf": ON_COROSYNC["ha_cf"], "corosync": {"name": "demo", "nodes": listed}}
    else:
        node = node | {"ha_cf": render_ha_cf(nodes, nodes[0], lambda _: "eth0", "demo", "vm", ["debug 1"]).splitlines()}
    steps = {} if is_running else {name: ["start Heartbeat"] for name in names}
    assert plan(*[node] * len(names), layer=layer).get("steps") == steps


@pytest.mark.parametrize(("survivor", "start"), [(MEMBER, [["n1", "n2"]]), (STOPPED, [["n3"], ["n1", "n2"]])])
def test_reinstalled_hosts_join_the_last_node(survivor, start):
    made = plan(EMPTY, EMPTY, survivor)
    assert (made["creates"], made["hosts"][0], made["start"]) == (False, "n3", start)


@pytest.mark.parametrize("newcomer", [EMPTY, STOPPED])
def test_a_new_host_is_added_before_it_starts(newcomer):
    made = plan(MEMBER, MEMBER, MEMBER, newcomer)
    assert (made["add"], made["unnamed"], made["start"]) == (["n4"], ["n4"], [])


def test_an_interrupted_upgrade_is_completed():
    made = plan(MEMBER, MEMBER | {"awaits_reload": True}, MEMBER | {"package": "outdated"})
    assert (made["install"], made["reload"]) == (["n3"], ["n2", "n3"])


@pytest.mark.parametrize(
    ("states", "settings", "cause"),
    [
        ([EMPTY, EMPTY, None], {}, "second cluster"),
        ([STOPPED, EMPTY, None], {}, "second cluster"),
        ([MEMBER, MEMBER], {}, "no host of the play is n3. Add the host to the group, or run `ha cluster remove-node"),
        ([EMPTY, {"error": {"text": "pacemaker.service is running"}}], {}, "n2: pacemaker.service"),
        ([EMPTY, EMPTY | {"files": ["corosync.conf"]}], {}, "n2 has files"),
        ([EMPTY, EMPTY | {"name": "n1"}], {}, "both named n1"),
        ([EMPTY], {"directives": ["debug 1\ncluster other"]}, "from heartbeat_ha_cluster_name"),
        ([EMPTY], {"directives": ["node n9"]}, "from the inventory"),
        ([EMPTY], {"addresses": ["n1.example"]}, "invalid IP address"),
        ([MEMBER, MEMBER, MEMBER | {"key_digests": {"heartbeat": ["other"]}}], {}, "n3 shares no key"),
        ([MEMBER | {"view": VIEW | {"unclean": ["n3"]}}, MEMBER, EMPTY], {}, "yet to fence"),
        ([MEMBER | {"view": VIEW | {"away": ["n3"]}, "package": "outdated"}, MEMBER, None], {}, "cost the quorum"),
        ([STOPPED] * 3 + [EMPTY], {}, "running cluster"),
        ([ON_COROSYNC] * 3 + [EMPTY], {"layer": "corosync"}, "ha cluster add-node n4=192.0.2.4"),
        ([ON_COROSYNC, None, None], {"layer": "corosync", "addresses": ["192.0.2.9"]}, "replace-node n1=192.0.2.9"),
        ([MEMBER, None, None], {"addresses": ["192.0.2.1,198.51.100.1"]}, "other addresses"),
        ([MEMBER, None, None], {"node_name": "web"}, "heartbeat_ha_node_name is web"),
        ([MEMBER] * 3, {"cluster_name": "other"}, "node of cluster 'demo'"),
        ([MEMBER] * 3, {"layer": "corosync"}, "heartbeat_ha_layer"),
        ([MEMBER] * 3, {"profile": "fast"}, "heartbeat_ha_profile"),
        ([MEMBER] * 3, {"directives": []}, "differ in debug."),
        ([MEMBER] * 3, {"directives": ["debug 1", "deadtime 9"]}, "differ in deadtime."),
    ],
)
def test_a_refusal_names_its_cause_and_plans_nothing(states, settings, cause):
    made = plan(*states, **settings)
    assert list(made) == ["refusals"] and cause in made["refusals"][0]


def test_a_failure_shows_the_error_and_never_the_output():
    results = {
        "a": {"rc": 0, "stdout": "key"},
        "b": {"skipped": True},
        "c": {"rc": 78, "stdout": '{"error": {"text": "one\\ntwo"}, "messages": ["key"]}'},
        "d": {"rc": 1, "stdout": "key", "stderr": "three"},
        "e": {"unreachable": True, "skipped": True},
        "f": {"rc": 66, "stderr": "accepted"},
    }
    assert failures(results, [66]) == ["c: one", "c: two", "d: three", "e: the host has become unreachable"]


UBUNTU = "resource-agents-base resource-agents-extra fence-agents-base fence-agents-extra iproute2 nginx"


@pytest.mark.parametrize(
    ("manager", "os_release", "expected"),
    [
        ("apt-get", ["ID=debian"], "resource-agents fence-agents iproute2 nginx"),
        ("apt-get", ["ID=ubuntu", "ID_LIKE=debian"], UBUNTU),
        ("apt-get", ["ID=linuxmint", 'ID_LIKE="ubuntu debian"'], UBUNTU),
        ("dnf", ['ID="rocky"'], "resource-agents fence-agents-all iproute nginx"),
        ("zypper", ['ID="sles"'], "resource-agents fence-agents iproute2 nginx"),
    ],
)
def test_packages_get_the_names_of_the_hosts_system(manager, os_release, expected):
    names = SURVEY["local_names"](["resource-agents", "fence-agents", "iproute2", "nginx"], manager, os_release)
    assert names == expected.split()


@pytest.mark.parametrize("script", ["survey.py", "wait.py"])
def test_the_scripts_for_the_hosts_have_the_syntax_of_python_3_9(script):
    ast.parse((ROLE / "files" / script).read_text(), feature_version=(3, 9))


def test_the_specification_the_defaults_and_the_manual_have_the_same_variables():
    options = YAML().load(ROLE / "meta/argument_specs.yml")["argument_specs"]["main"]["options"]
    defaults = YAML().load(ROLE / "defaults/main.yml")
    assert re.findall(r"(?m)^\| `(\w+)`", (REPOSITORY / "docs/howto/ansible.md").read_text()) == list(options)
    assert list(defaults) == [name for name, option in options.items() if not option.get("required")]
    assert all(defaults[name] == option["default"] for name, option in options.items() if "default" in option)
