# SPDX-License-Identifier: GPL-2.0-or-later
"""What agents have noted about nodes (transient attributes) => commands that note it again.

Cluster managers forget it when they stop, and most agents note it in their recurring monitors alone. So a cluster that
takes over what runs would at first know no promotion scores, and demote what is promoted.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterator

from lxml import etree

from ha.attrd.model import is_of_agents
from ha.cib.language.node_names import node_key
from ha.cib.language.values import is_true
from ha.config.convert.cib_text import read
from ha.config.convert.model import Conversion, Remarks

SCRIPT = "attributes.sh"
HEAD = "# Transient node attributes. Run this once, as root, before the cluster leaves maintenance mode.\n"


def convert(cib: tuple[str, bytes]) -> Conversion:
    """A queried CIB as (name, bytes), with its status. Raises ConversionError."""
    lines = [
        shlex.join(["attrd_updater", "--node", node, "--name", name, f"--update={value}"]) + "\n"
        for node, name, value in _noted(read(cib))
    ]
    return Conversion({SCRIPT: HEAD + "".join(lines)})


def _noted(root: etree._Element) -> Iterator[tuple[str, str, str]]:
    """(node, name, value)"""
    for state in root.iterfind("status/node_state"):
        for pair in state.iterfind("transient_attributes/instance_attributes//nvpair"):
            node, name = state.get("uname"), pair.get("name")
            if node and name and is_of_agents(name):
                yield node if is_true(state.get("remote_node")) else node_key(node), name, pair.get("value", "")


def remark_on(root: etree._Element, remarks: Remarks) -> None:
    """For whoever leaves the status behind."""
    names = sorted({name for _, name, _ in _noted(root)})
    if names:
        remarks.changed(root.findall("status")[0], f"transient node attributes are not copied: {', '.join(names)}",
                        "if resources keep running during the move, save the attributes with `ha config convert "
                        "attributes`")  # fmt: skip
