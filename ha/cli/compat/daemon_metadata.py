# SPDX-License-Identifier: GPL-2.0-or-later
"""`pacemaker-schedulerd metadata` and similar commands, from which pcs and crmsh learn the cluster options.

The metadata is generated from the tables in `ha.cib.language`, so clients can set exactly what the cluster reads.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator

from lxml import etree

from ha.cib.language.device_parameters import Parameter
from ha.cib.language.option import Daemon
from ha.cib.language.options import CIB, CONTROLLER, OPTIONS, SCHEDULER
from ha.cli.compat.pacemaker_version import COMPATIBLE_VERSION
from ha.cli.render.option_metadata import fence_devices, parameter_element, resource_agent, under_each_name
from ha.client.exit_codes import Exit


def options_of(daemon: Daemon) -> Iterator[Parameter]:
    """Yield a daemon's options under each of their names."""
    return (each for option in OPTIONS if option.daemon == daemon for each in under_each_name(option))


def metadata(daemon: str, text: str, parameters: Iterator[Parameter]) -> str:
    """Return the XML document that `DAEMON metadata` prints."""
    root = resource_agent(daemon, text, map(parameter_element, parameters))
    return etree.tostring(root, encoding="unicode", pretty_print=True)


def _main(daemon: str, text: str, parameters: Iterator[Parameter]) -> int:
    if sys.argv[1:] == ["version"]:
        print(f"CRM Version: {COMPATIBLE_VERSION} (Heartbeat)")
        return Exit.OK
    if sys.argv[1:] != ["metadata"]:
        print(f"usage: {daemon} metadata | version", file=sys.stderr)
        print(f"{daemon} only prints the cluster options; the cluster's daemons run under rmd.", file=sys.stderr)
        return Exit.USAGE
    print('<?xml version="1.0"?>')
    print(metadata(daemon, text, parameters), end="")
    return Exit.OK


def schedulerd() -> int:
    return _main("pacemaker-schedulerd", "Cluster options of the scheduler", options_of(SCHEDULER))


def controld() -> int:
    return _main("pacemaker-controld", "Cluster options of the controller", options_of(CONTROLLER))


def based() -> int:
    return _main("pacemaker-based", "Cluster options of the CIB manager", options_of(CIB))


def fenced() -> int:
    return _main("pacemaker-fenced", "Instance attributes of every fence device", fence_devices())
