# SPDX-License-Identifier: GPL-2.0-or-later
"""A command can tell from its own view whether ACLs hide a part of the CIB."""

import pytest

from ha.cib.model.acl import Permissions, User
from ha.client.source.access import sees_whole_cib
from ha.ipc import restrictions
from ha.root import Root
from tests.unit.cib.test_acl import cib

READ_ALL = 'kind="read" xpath="/cib"'


@pytest.fixture
def root(tmp_path, monkeypatch):
    root = Root(str(tmp_path))
    root.run_dir.mkdir(parents=True)
    root.state_dir.mkdir(parents=True)
    monkeypatch.setenv("CIB_user", "alice")
    return root


@pytest.mark.parametrize(
    ("permissions", "is_whole"),
    [
        ([READ_ALL], True),
        (['kind="read" xpath="/cib/configuration"'], False),
        (['kind="read" reference="a"'], False),
        ([READ_ALL, 'kind="deny" reference="a"'], False),
        ([READ_ALL, 'kind="deny" xpath="//acls"'], False),
        ([READ_ALL, 'kind="deny" xpath="//crm_config"'], False),
    ],
)
def test_a_view_is_whole_only_if_the_acls_hide_nothing(root, permissions, is_whole):
    restrictions.path_of(root).write_text("{}")
    assert sees_whole_cib(root, Permissions(cib(*permissions).root, User("alice")).visible()) == is_whole


def test_everybody_sees_the_whole_cib_while_acls_are_disabled(root):
    assert sees_whole_cib(root, cib('kind="deny" reference="a"', on=False).root)


def test_the_user_that_runs_the_node_sees_the_whole_cib(root, monkeypatch):
    assert not sees_whole_cib(root, cib().root)
    monkeypatch.delenv("CIB_user")
    assert sees_whole_cib(root, cib().root)
