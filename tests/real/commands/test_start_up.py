# SPDX-License-Identifier: GPL-2.0-or-later
"""The common calls work without toolsd, and load none of the libraries that must stay out of toolsd."""

from __future__ import annotations

import contextlib
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from ipaddress import IPv4Address
from pathlib import Path

import pytest

from ha.playground import cluster, control

pytestmark = pytest.mark.heavy

BIN = Path(sys.executable).parent
EXAMPLE = Path(__file__).parents[3] / "docs" / "examples" / "web-page.xml"
HEAVY_LIBRARIES = {"click", "rich", "ruamel.yaml", "prometheus_client", "litestar", "watchdog"}
CALLS = (
    ("attrd_updater -n pingd -U 1000", ""),
    ("attrd_updater -n pingd -Q", 'name="pingd" host="n1" value="1000"'),
    ("crm_master -r web-page -l reboot -v 7", ""),
    ("crm_master -r web-page -l reboot -G -q", "7"),
    ("crm_attribute -n stonith-enabled -G -q", "true"),
    ("crm_attribute -N n1 -n colour -v blue", ""),
    ("crm_attribute -N n1 -n colour -G", "scope=nodes  name=colour value=blue"),
    ("crm_attribute -N n1 -n colour -D", ""),
    ("pacemakerd -$", "Pacemaker 2.1"),
    ("crm_node -n", "n1"),
    ("crm_node -l", "1 n1 member"),
    ("crmadmin -D", "Designated Controller is: n1"),
    ("cibadmin -Q", "<cib "),
    ("cibadmin -Q -o resources", "<resources>"),
    ("cibadmin -M -c -o crm_config -X <cluster_property_set/>", ""),
    ("crm_resource --list-ocf-alternatives Dummy", "heartbeat"),
    ("crm_resource --locate -r web-page", "resource web-page is running on: n1"),
    ("crm_resource --list", "Full List of Resources:"),
    ("crm_mon -1", "Cluster Summary:"),
    ("crm_simulate -L", "Current cluster status:"),
    ("ha status --output-as json", "{"),
)
"""Command lines, each with the expected start of its output."""


@pytest.fixture(scope="module")
def node() -> Iterator[dict[str, str]]:
    with one_node() as environment:
        yield environment


@contextlib.contextmanager
def one_node() -> Iterator[dict[str, str]]:
    """Provide the environment of a one-node cluster that runs a web page.

    Every user may traverse its directories, as on a real machine. The address differs for each process, because only
    one playground of a machine can hold it.
    """
    address = IPv4Address("127.64.0.0") + os.getpid()
    example = EXAMPLE.read_text().replace("127.0.0.77", str(address))
    folder = Path(tempfile.mkdtemp(prefix="ha-", dir="/tmp"))
    folder.chmod(0o711)
    place = cluster.up(folder / "p", 1, "default", lambda text: None)
    try:
        cluster.load_configuration(place, example.encode(), str(EXAMPLE))
        (folder / "p").chmod(0o711)
        environment = control.environment(place, "n1")
        command = [BIN / "crm_resource", "--wait", "--timeout", "60s"]
        subprocess.run(command, env={**os.environ, **environment}, check=True, timeout=90)
        yield environment
    finally:
        control.order(place, "quit")
        shutil.rmtree(folder, ignore_errors=True)


@pytest.mark.parametrize(("call", "answer"), CALLS)
def test_a_common_call_loads_no_heavy_library(node: dict[str, str], call: str, answer: str) -> None:
    name, *rest = call.split()
    environment = {**os.environ, **node, "PYTHONPROFILEIMPORTTIME": "1", "HA_TOOLSD": "off"}
    done = subprocess.run([BIN / name, *rest], env=environment, capture_output=True, text=True, timeout=60, check=False)
    imported = {line.rpartition("|")[2].strip() for line in done.stderr.split("\n") if line.startswith("import time:")}
    assert done.returncode == 0 and done.stdout.startswith(answer), done
    assert "ha.cli.entry" in imported and not imported & HEAVY_LIBRARIES, imported & HEAVY_LIBRARIES
