# SPDX-License-Identifier: GPL-2.0-or-later
"""The node's files are closed while ACLs are enabled, and the other workers learn who may read the whole CIB."""

import stat

import pytest

from ha.cib.io.private_files import PrivateFiles, acl_text, readers_of
from ha.cib.model.document import Document
from ha.ipc import restrictions
from ha.ipc.credentials import Peer
from ha.ipc.restrictions import Readers
from ha.logd.daemon import targets
from ha.logd.io.settings import read_settings
from ha.root import Root
from tests.unit.cib.test_acl import cib

READ_ALL = 'kind="read" xpath="/cib"'
STRANGER = Peer(1, 54321, 54321)


def readers(document):
    return readers_of(acl_text(document.snapshot().parts))


def mode_of(path):
    return stat.S_IMODE(path.stat().st_mode)


def create(path, mode):
    path.touch()
    path.chmod(mode)
    return path


@pytest.fixture
def root(tmp_path):
    root = Root(str(tmp_path))
    for folder, mode in ((root.config_dir, 0o755), (root.state_dir, 0o755), (root.log_dir, 0o750)):
        folder.mkdir(parents=True)
        folder.chmod(mode)
    root.ha_cf.write_text("logfile /var/log/ha-log\n")
    return root


@pytest.mark.parametrize(
    ("permissions", "reads_all"),
    [
        ([READ_ALL], True),
        (['kind="write" object-type="cib"'], True),
        (['kind="read" object-type="cib" attribute="dc-uuid"'], False),
        (['kind="read" xpath="/cib/configuration"'], False),
        (['kind="deny" xpath="/cib"'], False),
        ([READ_ALL, 'kind="deny" xpath="//lrm_resource[@id=\'not-there-yet\']"'], False),
    ],
)
def test_only_a_grant_of_the_root_without_any_deny_reads_everything(permissions, reads_all):
    found = readers(cib(*permissions))
    assert found.include("alice", ()) == reads_all
    assert not found.include("bob", ("alice",))


def test_the_permissions_of_a_user_and_its_groups_add_up():
    found = readers(
        cib(
            acls=f'<acl_role id="all"><acl_permission id="p" {READ_ALL}/></acl_role>'
            '<acl_role id="less"><acl_permission id="q" kind="deny" reference="a"/></acl_role>'
            '<acl_group id="staff"><role id="all"/></acl_group><acl_group id="guests"><role id="less"/></acl_group>'
            '<acl_target id="entry" name="bob"><role id="less"/></acl_target>'
        )
    )
    assert found.include("alice", ("staff",))
    assert not found.include("alice", ("staff", "guests"))
    assert not found.include("bob", ("staff",))


def test_acls_that_are_defined_but_not_enabled_restrict_nothing():
    assert readers(cib(READ_ALL, on=False)) is None


def test_the_option_is_found_through_a_reference_to_another_section():
    text = cib(on=False).snapshot().to_bytes()
    text = text.replace(b'<nvpair id="o-secret" name="s" value="x"/>', b'<nvpair id-ref="a-x"/>')
    assert readers(Document.from_bytes(text.replace(b'name="x" value="1"', b'name="enable-acl" value="1"'))) is not None


def test_folders_and_outside_logs_are_closed_and_get_their_modes_back(root):
    logs = [create(root.path(f"/var/log/ha-log{end}"), 0o640) for end in ("", ".1", ".2.gz", "-20260101")]
    other = create(root.path("/var/log/ha-logger"), 0o644)
    for _ in range(2):  # as after a restart of the cib
        PrivateFiles(root).apply(Readers())
        assert [mode_of(path) for path in (root.state_dir, root.log_dir, other)] == [0o700, 0o700, 0o644]
        assert {mode_of(log) for log in logs} == {0o600}
    PrivateFiles(root).apply(None)
    assert [mode_of(path) for path in (root.state_dir, root.log_dir)] == [0o755, 0o750]
    assert {mode_of(log) for log in logs} == {0o640}
    assert restrictions.load(root) is None


def test_a_folder_that_the_administrator_has_closed_stays_closed(root):
    root.log_dir.chmod(0o700)
    for state in (None, Readers(), None):
        PrivateFiles(root).apply(state)
        assert mode_of(root.log_dir) == 0o700


def test_the_files_are_closed_even_if_the_record_cannot_be_written(root):
    restrictions.path_of(root).mkdir()
    with pytest.raises(IsADirectoryError):
        PrivateFiles(root).apply(Readers(users=frozenset({"alice"})))
    assert mode_of(root.state_dir) == mode_of(root.log_dir) == 0o700


def test_logd_closes_the_file_that_logrotate_has_created(root):
    log = targets(root, read_settings(root))["log"]
    create(log.path, 0o640)
    log.write(("open",))
    assert mode_of(log.path) == 0o640
    PrivateFiles(root).apply(Readers())
    log.path.rename(log.path.with_suffix(".1"))
    create(log.path, 0o640)
    log.write(("closed",))
    assert mode_of(log.path) == 0o600


def test_a_user_s_reach_follows_the_record_and_a_damaged_one_grants_nothing(root):
    assert restrictions.reach_of(root, STRANGER) == "everything"
    PrivateFiles(root).apply(Readers(users=frozenset({str(STRANGER.uid)})))
    assert restrictions.reach_of(root, STRANGER) == "whole CIB"
    restrictions.path_of(root).write_text("{")
    assert restrictions.reach_of(root, STRANGER) == "part of the CIB"
    assert restrictions.reach_of(root, Peer(1, 0, 0)) == "everything"
