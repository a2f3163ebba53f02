# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha web enable`, `disable` and `status` on a stopped node, and the stanza that rmd derives from them."""

import json
import subprocess
import sys

import pytest
from click.testing import CliRunner

from ha.cli.ha.root_group import main
from ha.mgmtd.service import with_listen
from ha.mgmtd.settings import Address, settings_file
from ha.rmd.io.directories import prepare, stanzas
from ha.rmd.io.options import RootOptions, write_configuration
from ha.root import Root

WITHOUT_EXTRA = """
import sys
sys.modules.update(litestar=None, uvicorn=None)
from ha.cli.entry import ha
ha()
"""


@pytest.fixture
def root(short_path):
    root = Root(str(short_path))
    root.config_dir.mkdir(parents=True)
    prepare(root)
    return root


def web(root, *arguments):
    return CliRunner().invoke(main, ["web", *arguments, "--root", root.prefix])


def programs(root):
    options = RootOptions(root, foreground=True)
    options.realize(["-c", str(write_configuration(root, stanzas(root)))], doc="rmd", progname="rmd")
    return {config.name: config for group in options.process_group_configs for config in group.process_configs}


def test_enable_adds_one_program_and_copies_no_stanza(root):
    shipped = set(programs(root))
    assert "mgmtd" not in shipped
    assert web(root, "enable", "--listen", "127.0.0.1:8123").exit_code == 0
    assert set(programs(root)) == {*shipped, "mgmtd"}
    assert not root.supervisor_dir.exists()
    assert json.loads(web(root, "status", "--output-as", "json").output) == {
        "enabled": True, "state": "node-stopped", "pid": None, "url": "http://127.0.0.1:8123/", "cause": None,
    }  # fmt: skip
    for _ in range(2):
        assert web(root, "disable").exit_code == 0
    assert set(programs(root)) == shipped


def test_a_node_with_its_own_stanzas_gets_mgmtd_and_may_override_it(root):
    root.supervisor_dir.mkdir()
    (root.supervisor_dir / "own.conf").write_text("[program:own]\ncommand=/bin/true\n")
    web(root, "enable")
    assert set(programs(root)) == {"own", "mgmtd"}
    (root.supervisor_dir / "web.conf").write_text("[program:mgmtd]\ncommand=/bin/false\n")
    assert programs(root)["mgmtd"].command == "/bin/false"


@pytest.mark.parametrize(
    ("listen", "cause"),
    [("5560", "invalid listen address '5560'"), ("127.0.0.1:0", "choose a fixed port"), ("192.0.2.1:5560", "TLS")],
)
def test_an_unusable_address_changes_nothing(root, listen, cause):
    result = web(root, "enable", "--listen", listen)
    assert result.exit_code != 0
    assert cause in result.output
    assert not settings_file(root).exists()
    assert "mgmtd" not in programs(root)


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("", "listen [::1]:9\n"),
        ("# listen 127.0.0.1:1\nhost a", "# listen 127.0.0.1:1\nhost a\nlisten [::1]:9\n"),
        ("  Listen\t127.0.0.1:1 # why\n\nhost a\n", "listen [::1]:9  # why\n\nhost a\n"),
    ],
)
def test_saving_the_address_keeps_other_lines_and_comments(before, after):
    assert with_listen(before, Address("::1", 9)) == after


@pytest.mark.heavy
@pytest.mark.parametrize(
    ("arguments", "code"),
    [
        ("web --help", 0), ("web status", 0), ("web disable", 0), ("web token --help", 0), ("playground --help", 0),
        ("web serve", 5), ("web enable", 5), ("playground up --web", 5),
    ],
)  # fmt: skip
def test_without_the_extra_only_serving_fails_and_names_the_remedy(root, arguments, code):
    done = subprocess.run(
        [sys.executable, "-c", WITHOUT_EXTRA, *arguments.split()], capture_output=True, text=True, check=False,
        env={"HA_ROOT": root.prefix, "HA_PLAYGROUND": f"{root.prefix}/p"}, timeout=60,
    )  # fmt: skip
    assert done.returncode == code, done.stderr
    assert ["pip install '.[web]'" in line for line in done.stderr.splitlines()] == ([True] if code else [])
