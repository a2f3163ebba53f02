# SPDX-License-Identifier: GPL-2.0-or-later
"""What the served tools import, some of it late; tests/real/test_tool_server.py finds what is missing here."""

from __future__ import annotations

import importlib
import pkgutil

from ha.cli import entry
from ha.toolsd.calls import SERVED

SHARED_PACKAGES = ("ha.cli.render.monitor", "ha.client.source")
MODULES = (
    "ha.cli.render.help", "ha.cli.render.people", "ha.cli.render.xml_result",
    "ha.pe.simulate.play", "ha.pe.simulate.summary",
    "ha.cib.io.glance", "ha.config.cib_findings", "ha.cli.compat.daemon_metadata", "ha.pe.explain.account",
    "ha.pe.explain.trial", "ha.cli.ha.status", "ha.ipc.dialect", "ha.pe.core.graph.causes",
    "ha.cib.language.dates", "ha.cib.language.invalid_values", "ha.pe.model.reasons",
    "ha.apphbd.daemon", "ha.rmd.io.configuration", "ha.crm.model.configuration", "ha.lrm.model.units",
    "ha.lrm.model.limits", "ha.stonith.io.plugins", "subprocess", "ha.client.workers", "ha.client.fencing.requests",
)  # fmt: skip


def load_modules() -> None:
    for package in (*SHARED_PACKAGES, *(entry.place_of(command)[0] for command in sorted(SERVED))):
        found = importlib.import_module(package)
        for part in pkgutil.iter_modules(getattr(found, "__path__", ())):
            if part.name != "__main__":
                importlib.import_module(f"{package}.{part.name}")
    for name in MODULES:
        importlib.import_module(name)
