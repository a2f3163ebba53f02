# SPDX-License-Identifier: GPL-2.0-or-later
"""The prefix that an address of haresources gets, and where its conversion finds the files."""

import os
import subprocess

import pytest
from click.testing import CliRunner

from ha.cli.compat.haresources2cib import main as haresources2cib
from ha.cli.ha.convert import convert
from tests.documents import REPOSITORY
from tests.unit.agents.test_shipped_agents import can_make_a_network

NETWORK = (
    "ip link add eth0 up type veth peer name eth1; ip link set eth1 up; ip address add 192.0.2.1/24 dev eth0;"
    "ip address add 192.0.0.1/16 dev eth1; ip route add default via 192.0.2.254;"
    "ip route add 198.51.100.0/24 via 192.0.2.254"
)


@pytest.mark.skipif(not can_make_a_network(), reason="needs the privilege to make a network namespace")
@pytest.mark.parametrize(
    ("argument", "added"),
    [
        ("192.0.2.89", "eth0 192.0.2.89/24"),
        ("192.0.2.89//eth1", "eth1 192.0.2.89/16"),
        ("192.0.2.89/28", "eth0 192.0.2.89/28"),
        ("198.51.100.89", "eth0 198.51.100.89/32"),
    ],
)
def test_an_address_without_a_prefix_takes_that_of_its_network(tmp_path, argument, added):
    show = """ip -o -4 address | awk '/\\.89/ {print $2, $4}'"""
    script = f'{NETWORK}; "$0" "$1" start; {show}; "$0" "$1" stop; {show}'
    done = subprocess.run(
        ["unshare", "-n", "sh", "-ec", script, REPOSITORY / "resource.d/heartbeat/IPaddr", argument],
        env={"PATH": os.environ["PATH"], "HA_RSCTMP": str(tmp_path)}, capture_output=True, text=True, check=True,
    )  # fmt: skip
    assert done.stdout == f"{added}\n"


@pytest.mark.parametrize(("command", "words"), [(convert, ["haresources"]), (haresources2cib, ["--stdout"])])
def test_the_conversion_reads_the_files_below_ha_root(short_path, command, words):
    folder = short_path / "etc/ha.d"
    folder.mkdir(parents=True)
    (folder / "haresources").write_text("n1 192.0.2.89\n")
    (folder / "ha.cf").write_text("node n1 n2\nbcast eth0\n")
    result = CliRunner().invoke(command, words, env={"HA_ROOT": str(short_path)})
    assert 'value="192.0.2.89"' in result.stdout, result.output
