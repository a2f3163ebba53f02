# SPDX-License-Identifier: GPL-2.0-or-later
"""A node gets connectd although its own stanzas were copied from a release without it."""

import shutil

import pytest

from ha.rmd.io.directories import prepare, stanzas
from ha.rmd.io.options import CONNECTD_STANZA, RootOptions, write_configuration
from ha.root import Root, shipped


@pytest.fixture
def root(short_path):
    root = Root(str(short_path))
    prepare(root)
    shutil.copytree(shipped("supervisor.d"), root.supervisor_dir)
    (root.supervisor_dir / CONNECTD_STANZA).unlink()
    return root


def commands(root):
    options = RootOptions(root, foreground=True)
    options.realize(["-c", str(write_configuration(root, stanzas(root)))], doc="rmd", progname="rmd")
    return {config.name: config.command for group in options.process_group_configs for config in group.process_configs}


def test_the_shipped_stanza_is_added(root):
    assert commands(root)["connectd"] == "ha.remote.daemon:main"


def test_an_own_stanza_takes_precedence(root):
    (root.supervisor_dir / "own.conf").write_text("[program:connectd]\ncommand=own:main\n")
    assert commands(root)["connectd"] == "own:main"


def test_a_node_without_a_crm_gets_none(root):
    (root.supervisor_dir / "090-crmd.conf").unlink()
    assert "connectd" not in commands(root)
