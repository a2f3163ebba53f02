# SPDX-License-Identifier: GPL-2.0-or-later
"""A move or a ban succeeds although another node has cleared the earlier one since the command read the CIB."""

import pytest

from ha.client.editing import moves
from ha.client.editing.editor import Editor
from ha.client.source.cib import opened_cib
from ha.root import Root
from tests.unit.cli.test_verbs import file as file
from tests.unit.cli.test_verbs import found, ha


@pytest.mark.parametrize(("write", "identity"), [(moves.prefer, "cli-prefer-a"), (moves.ban, "cli-ban-a-on-n2")])
def test_a_constraint_that_has_just_been_cleared_is_written_again(file, write, identity):
    with opened_cib(Root.choose(), "test") as cib:
        write(Editor(cib), "a", "n2")
    outdated = file.read_bytes()
    ha("resource clear a")
    assert found(file, "//rsc_location") == []
    with opened_cib(Root.choose(), "test") as cib:
        write(Editor(cib).reload(outdated), "a", "n2")
    assert found(file, "//rsc_location[@node='n2']/@id") == [identity]
