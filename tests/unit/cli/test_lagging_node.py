# SPDX-License-Identifier: GPL-2.0-or-later
"""A command that changes the CIB sees what another node has just written, although its own node is behind."""

import pytest

from ha.cib.model.document import Document
from ha.cib.msg import Answer, Query, Write
from ha.cli.compat import crm_attribute, crm_resource, crm_ticket
from ha.client.errors import SourceError
from ha.client.source.cib import catch_up, part_of
from tests.unit.cli.test_verbs import ha
from tests.unit.fake_node import running_node
from tests.unit.pe.small_cib import cib, primitive

LAG = 3
"""How many queries the node answers from the older copy after the CIB primary has answered a write."""


@pytest.fixture
def node(short_path, monkeypatch):
    monkeypatch.setenv("HA_ROOT", str(short_path / "node"))
    with running_node(short_path / "node", cib(resources=primitive("web"))) as made:
        lag_behind(made, None)
        yield made


def lag_behind(node, older):
    """Answer queries from the `older` copy, if there is one, until shortly after the next write."""
    remaining, has_written = LAG, False

    def on_request(request):
        nonlocal remaining, has_written
        has_written = has_written or isinstance(request, Write)
        if not isinstance(request, Query):
            return None
        remaining -= has_written
        copy = older if older and remaining >= 0 else node.cib
        try:
            xml = part_of(copy, request.scope, request.xpath, request.no_children)
        except SourceError as error:
            return Answer(request_id=request.request_id, rc=error.code)
        return Answer(request_id=request.request_id, xml=xml, version=Document.from_bytes(copy).version)

    node.on_request = on_request


def run(line):
    program, _, arguments = line.partition(" ")
    if program == "ha":
        ha(arguments)
    else:
        tool = {"crm_resource": crm_resource, "crm_attribute": crm_attribute, "crm_ticket": crm_ticket}[program]
        assert tool.main(arguments.split()) == 0


@pytest.mark.parametrize(
    ("elsewhere", "here", "trace"),
    [
        ("crm_resource --ban -r web -N n2", "crm_resource --clear -r web", b"cli-ban"),
        ("crm_resource --ban -r web -N n2", "ha resource clear web", b"cli-ban"),
        ("crm_attribute -N n2 -n standby -v on", "ha node online n2", b'name="standby"'),
        ("crm_resource -r web -p fake -v fresh", "crm_resource -r web --delete-parameter fake", b"fresh"),
        ("crm_attribute -n site -v fresh", "crm_attribute -n site --delete", b"fresh"),
        ("crm_ticket -t a --set-attr site -v fresh", "crm_ticket -t a --delete-attr site", b"fresh"),
    ],
)
def test_a_fresh_change_of_another_node_is_undone(node, elsewhere, here, trace):
    older = node.cib
    run(elsewhere)
    assert trace in node.cib
    lag_behind(node, older)
    run(here)
    assert trace not in node.cib


def test_a_node_without_quorum_sends_no_write_to_catch_up(short_path):
    with running_node(short_path / "node", cib(quorum=False)) as node:
        requests = []
        node.on_request = requests.append
        catch_up(node.root, "test")
    assert [type(each) for each in requests] == [Query]
