# SPDX-License-Identifier: GPL-2.0-or-later
"""While CIB_file or CIB_shadow is set, no command and no call fences or removes a node of the running cluster."""

import pytest

from ha.cli.compat import crm_node, stonith_admin
from ha.client import nodes
from ha.client.errors import ClientError
from ha.client.fencing import requests
from ha.root import Root
from tests.unit.cli.test_verbs import file as file


@pytest.mark.parametrize("variable", ["CIB_file", "CIB_shadow"])
@pytest.mark.parametrize(
    "line", ["--fence n2", "--reboot n2 --tolerance 60", "--unfence n2", "--confirm n2", "--history n2 --cleanup"]
)
def test_stonith_admin_refuses(file, monkeypatch, capsys, variable, line):
    monkeypatch.delenv("CIB_file")
    monkeypatch.setenv(variable, "copy")
    assert stonith_admin.main(line.split()) == 3
    assert "needs a running cluster, but the CIB is the file" in capsys.readouterr().err


def test_crm_node_removes_no_node(file):
    assert crm_node.main(["--force", "--remove", "n2"]) == 3


@pytest.mark.parametrize("call", [requests.fence, requests.confirm, requests.drill, nodes.add, nodes.delete])
def test_the_python_api_refuses(file, call):
    with pytest.raises(ClientError) as refusal:
        call(Root.choose(), "n2")
    assert refusal.value.code == 3
