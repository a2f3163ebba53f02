# SPDX-License-Identifier: GPL-2.0-or-later
"""`pacemakerd`: print the version or the features, or shut the node down. It is not a daemon here; rmd has that role.

pcs, crmsh, Hawk and the shell functions of OCF agents read the version.
"""

from __future__ import annotations

import argparse
import os
import signal

from lxml import etree

from ha import __version__
from ha.cib.model.document import FEATURE_SET
from ha.cli.compat.pacemaker_version import COMPATIBLE_VERSION, FEATURES
from ha.cli.compat.tool_options import ToolParser, exit_code_of, tool_main
from ha.cli.render.result import emit
from ha.client.errors import SourceError
from ha.client.exit_codes import Exit
from ha.client.source.cib_choice import require_local_cluster
from ha.rmd.io import pidfile
from ha.root import Root, RootError

PROGRAM = "pacemakerd"


def parser() -> argparse.ArgumentParser:
    p = ToolParser(PROGRAM, "Show the version of the cluster manager, or stop it. The init system starts it as rmd.",
                   ("output",))  # fmt: skip
    p.add_argument("-$", "--version", action="store_true", help="print the compatible Pacemaker version")
    p.add_argument("-F", "--features", action="store_true", help="print the version and the supported features")
    p.add_argument("-S", "--shutdown", action="store_true", help="shut down the cluster manager on this node cleanly")
    p.add_root()
    p.add_argument("-V", "--verbose", action="count", default=0)
    for short, name in (("-f", "foreground"), ("-s", "standby")):
        p.add_argument(short, f"--{name}", action="store_true", help=argparse.SUPPRESS)
    p.add_argument("-p", "--pid-file", help=argparse.SUPPRESS)
    p.add_output()
    return p


@tool_main(parser)
def main(options: argparse.Namespace) -> int:
    build = f"heartbeat-{__version__}"
    if options.version:
        item = {"program": "Pacemaker", "version": COMPATIBLE_VERSION, "author": "Heartbeat", "build": build,
                "features": " ".join(FEATURES)}  # fmt: skip
        return emit(options, options.request, [f"Pacemaker {COMPATIBLE_VERSION}", f"Heartbeat {__version__}"],
                    [("version", item)])  # fmt: skip
    if options.features:
        return features(options, build)
    if options.shutdown:
        return shutdown(options)
    mistake = (
        "Heartbeat is started by init (systemctl start heartbeat) or as rmd; see --help for what this command does"
    )
    return emit(options, options.request, [], code=Exit.USAGE, errors=[mistake])


def features(options: argparse.Namespace, build: str) -> int:
    lines = [f"Pacemaker {COMPATIBLE_VERSION} (Build: {build})", f" Supporting v{FEATURE_SET}: {' '.join(FEATURES)}"]
    element = etree.Element("pacemakerd", version=COMPATIBLE_VERSION, build=build, feature_set=FEATURE_SET)
    listed = etree.SubElement(element, "features")
    for feature in FEATURES:
        etree.SubElement(listed, "feature").text = feature
    return emit(options, options.request, lines, [element])


def shutdown(options: argparse.Namespace) -> int:
    """Ask rmd to shut down, which first moves the resources away. Like Pacemaker's, it does not wait for completion."""
    try:
        require_local_cluster()
        pid = pidfile.holder(Root.choose(options.root).run_dir / "rmd.pid")
        if pid is None:
            raise ProcessLookupError
        os.kill(pid, signal.SIGTERM)
    except (SourceError, RootError) as error:
        code, text = exit_code_of(error), str(error)
    except ProcessLookupError:
        code, text = Exit.NOT_CONNECTED, "Heartbeat is not running on this node"
    except PermissionError:
        code, text = Exit.NO_PERMISSION, "only root may stop Heartbeat"
    else:
        return emit(options, options.request, [])
    return emit(options, options.request, [], code=code, errors=[text])
