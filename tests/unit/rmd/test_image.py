# SPDX-License-Identifier: GPL-2.0-or-later
"""rmd's image is in memory on every node, so it must not hold what the workers and the served commands do not use."""

from __future__ import annotations

import subprocess
import sys

import pytest

LOAD_IMAGE = """
import importlib, re, sys
import ha.rmd.daemon
from ha.rmd.io import image
from ha.root import shipped
image.preload()
for stanza in shipped("supervisor.d").glob("*.conf"):
    if "HA_ON_REQUEST" not in stanza.read_text():
        importlib.import_module(re.search("^command=([^:]+)", stanza.read_text(), re.M)[1])
image.freeze()
print(*sys.modules)
"""
UNWANTED = (
    "ha.cli.ha.root_group", "ha.mgmtd", "ha.playground", "ha.sim", "ha.remote.core", "ha.remote.daemon",
    "asyncio", "click", "dataclasses", "jeepney", "litestar", "prometheus_client", "rich", "ruamel.yaml",
    "urllib.request", "watchdog", "xml.sax",
)  # fmt: skip


@pytest.fixture(scope="module")
def loaded():
    command = [sys.executable, "-W", "error::DeprecationWarning:ha.rmd.io.image", "-c", LOAD_IMAGE]
    modules = subprocess.run(command, capture_output=True, text=True, timeout=60, check=True).stdout.split()
    assert {"ha.crm.daemon", "ha.pe.daemon", "ha.toolsd.daemon"} <= set(modules)
    return modules


@pytest.mark.parametrize("package", UNWANTED)
def test_the_image_does_not_load(loaded, package):
    assert not [module for module in loaded if f"{module}.".startswith(f"{package}.")]
