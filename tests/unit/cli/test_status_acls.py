# SPDX-License-Identifier: GPL-2.0-or-later
"""A user under ACLs is told what is hidden, gets no problem for it, and can make the changes that the role allows."""

import pytest
from click.testing import CliRunner
from lxml import etree
from msgspec.structs import replace

from ha.cib.model.acl import Permissions, User
from ha.cib.msg import Query
from ha.cli.ha.root_group import main
from ha.cli.render.screen import Screen
from ha.cli.render.status import status_lines
from ha.client import changes
from ha.client.rehearsal import run
from ha.client.status.observations import Observations
from ha.client.status.verdict import judge
from ha.pe.view import view_of
from tests.unit.cli.test_verdict import STOPPED_A, cluster, on
from tests.unit.fake_node import running_node
from tests.unit.pe.small_cib import NOW
from tests.unit.rehearsal.test_rehearsal import PoolInThisProcess

OPTIONS, NODES, ALL = 'kind="read" xpath="//crm_config"', 'kind="read" xpath="//nodes"', 'kind="read" xpath="/cib"'
OWN = 'kind="write" reference="a"'


def deny(xpath):
    return f'kind="deny" xpath="{xpath}"'


def with_role(permissions, **parts):
    root = etree.fromstring(cluster(options={"stonith-enabled": "true", "enable-acl": "true"}, **parts))
    role = "".join(f'<acl_permission id="p{number}" {each}/>' for number, each in enumerate(permissions))
    acls = f'<acls><acl_role id="r">{role}</acl_role><acl_target id="team"><role id="r"/></acl_target></acls>'
    root.find("configuration").append(etree.fromstring(acls))
    return root


def status(root):
    visible = etree.tostring(Permissions(root, User("team")).visible())
    return judge(view_of(visible, NOW), Observations(node="n1", is_cib_partial=True, down={"crmd": "down"}))


def hidden(found):
    return [each.subjects[0] for each in found.unchecked_items if each.code == "hidden-by-acls"]


@pytest.mark.parametrize(
    ("permissions", "parts"),
    [
        ([OPTIONS, NODES, OWN], ["quorum", "nodes", "resources"]),
        ([OWN], ["quorum", "options", "nodes", "resources"]),
        ([ALL, deny("//status")], ["nodes", "resources"]),
        ([ALL, deny("//node_state[@uname='n3']")], ["nodes"]),
        ([ALL, deny("//lrm")], ["resources"]),
        ([ALL, deny("//crm_config")], ["options"]),
        ([ALL, deny("//primitive[@class='stonith']")], []),
    ],
)
def test_a_healthy_cluster_has_no_problem(permissions, parts):
    found = status(with_role(permissions))
    assert (found.verdict, found.problems, hidden(found)) == ("unchecked", (), parts)
    text = "\n".join(status_lines(found, Screen()))
    assert not [word for word in ("unclean", "offline", "stopped", "WITHOUT", "no DC", "confirm") if word in text]


def test_a_visible_fault_is_still_an_error():
    stopped = {node: {"a": operations["a"]} for node, operations in on("n2").items() if node != "n2"}
    history = [stopped, {"n2": on("n1")["n2"]}]
    found = status(with_role([ALL, deny("//acls")], history=history))
    assert [each.id for each in found.problems] == ["resource-not-running:a"]


@pytest.mark.parametrize(("denied", "code"), [("//acls", "node-unclean"), ("//crm_config", "node-offline")])
def test_a_lost_node_is_unclean_only_if_fencing_is_seen_to_be_enabled(denied, code):
    root = with_role([ALL, deny(denied)])
    root.find("status/node_state[@uname='n3']").attrib.update({"in_ccm": "false", "crmd": "offline", "join": "down"})
    assert [each.id for each in status(root).problems] == [f"{code}:n3"]


@pytest.mark.parametrize("denied", ["//status", "//lrm"])
def test_without_quorum_nothing_hidden_is_named_as_missing(denied):
    root = with_role([ALL, deny(denied)])
    root.set("have-quorum", "0")
    (problem,) = status(root).problems
    assert (problem.code, problem.remedy) == ("no-quorum", "to see the cause, run as root: ha status")


@pytest.mark.parametrize("permissions", [[OPTIONS, NODES, OWN], [ALL, OWN], [ALL, OWN, deny("//crm_config")]])
def test_a_narrow_role_changes_its_resource_and_no_other(permissions, tmp_path, monkeypatch):
    file = tmp_path / "cib.xml"
    file.write_bytes(etree.tostring(with_role([*permissions, 'kind="read" reference="switch"'])))
    monkeypatch.setenv("CIB_file", str(file))
    monkeypatch.setenv("CIB_user", "team")
    refused = CliRunner().invoke(main, ["resource", "set", "switch", "--meta", "priority=1"])
    assert (refused.exit_code, "ACLs" in refused.output) == (4, True), refused.output
    done = CliRunner().invoke(main, ["resource", "stop", "a"])
    assert done.exit_code == 0, done.output
    assert etree.parse(file).xpath("//primitive[@id='a']//nvpair[@name='target-role']/@value") == ["Stopped"]
    assert changes.history_folder(file).exists() == (permissions == [ALL, OWN])


def test_a_start_whose_result_is_hidden_is_no_failure(short_path, monkeypatch):
    with running_node(short_path, etree.tostring(with_role([OPTIONS, NODES, OWN], resources=STOPPED_A))) as node:

        def as_team(request):
            if isinstance(request, Query):
                visible = Permissions(etree.fromstring(node.cib), User("team")).visible()
                return replace(node.answer(request), xml=etree.tostring(visible, encoding="unicode"))
            return None

        node.on_request = as_team
        monkeypatch.setenv("CIB_user", "team")
        monkeypatch.setenv("HA_ROOT", str(short_path))
        started, restarted = (CliRunner().invoke(main, ["resource", verb, "a"]) for verb in ("start", "restart"))
    assert (started.exit_code, "ACLs hide from this user whether a runs" in started.output) == (0, True), started.output
    assert any(call.startswith("start a") for call in node.calls)
    assert (restarted.exit_code, "ACLs hide" in restarted.output) == (4, True), restarted.output


@pytest.mark.parametrize(("user", "is_partial"), [("team", True), ("root", False)])
def test_a_rehearsal_of_a_part_says_so_after_its_verdict(user, is_partial, tmp_path, monkeypatch):
    (file := tmp_path / "cib.xml").write_bytes(etree.tostring(with_role([ALL, deny("//primitive[@id='a']")])))
    monkeypatch.setenv("CIB_file", str(file))
    monkeypatch.setenv("CIB_user", user)
    monkeypatch.setattr(run, "Pool", PoolInThisProcess)
    done = CliRunner().invoke(main, ["rehearse"])
    after_verdict = done.stdout.partition("Passed: ")[2]
    assert (done.exit_code, "Incomplete: ACLs may hide" in after_verdict) == (0, is_partial), done.output
