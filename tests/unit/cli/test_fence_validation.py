# SPDX-License-Identifier: GPL-2.0-or-later
"""`stonith_admin --validate` gives the agent the options of a fencing, and never another action."""

import pytest

from ha.cli.compat import stonith_admin

AGENT = """#!/bin/sh
given=$(cat)
case $given in
    action=metadata) echo '<resource-agent><parameters><parameter name="plug"/></parameters></resource-agent>' ;;
    *) echo $given ;;
esac
"""


@pytest.mark.parametrize(
    ("option", "given"),
    [
        ("password=a=b", "password=a=b nodename=node1 plug=node1"),
        ("pcmk_host_map=n1:7;n2:8", "nodename=n1 plug=7"),
        ("plug=3", "plug=3 nodename=node1"),
        ("pcmk_host_argument=none", "nodename=node1"),
        ("action=off", "nodename=node1 plug=node1"),
    ],
)
def test_the_input_of_a_validation(short_path, monkeypatch, capsys, option, given):
    (short_path / "fence_echo").write_text(AGENT)
    (short_path / "fence_echo").chmod(0o755)
    monkeypatch.setenv("HA_ROOT", str(short_path))
    monkeypatch.setenv("HA_FENCE_PATH", str(short_path))
    assert stonith_admin.main(["--validate", "--agent", "fence_echo", "--option", option]) == 0
    assert capsys.readouterr().out.splitlines()[-1] == f"{given} action=validate-all"
