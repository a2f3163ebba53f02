# SPDX-License-Identifier: GPL-2.0-or-later
"""Converts the transient node attributes that agents have set to a script that sets them again.

A cluster manager loses these attributes when it stops, and most agents set them only in recurring monitors. A cluster
that takes over running resources would therefore start without promotion scores, and demote the promoted instances.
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
REFRESH = "attrd_updater --refresh\n"
"""attrd may have the values already, from before the CIB was replaced. It would then not write them again."""


def convert(cib: tuple[str, bytes]) -> Conversion:
    """Return the script for a CIB with its status, given as (file name, bytes). Raises ConversionError."""
    lines = [
        shlex.join(["attrd_updater", "--node", node, "--name", name, f"--update={value}"]) + "\n"
        for node, name, value in agent_attributes(read(cib))
    ]
    return Conversion({SCRIPT: HEAD + REFRESH + "".join(lines)})


def agent_attributes(root: etree._Element) -> Iterator[tuple[str, str, str]]:
    """Yield (node, name, value) for each transient attribute that an agent has set."""
    for state in root.iterfind("status/node_state"):
        for pair in state.iterfind("transient_attributes/instance_attributes//nvpair"):
            node, name = state.get("uname"), pair.get("name")
            if node and name and is_of_agents(name):
                yield node if is_true(state.get("remote_node")) else node_key(node), name, pair.get("value", "")


def remark_on(root: etree._Element, remarks: Remarks) -> None:
    """Add a remark that lists the transient attributes which are lost when the status section is dropped."""
    names = sorted({name for _, name, _ in agent_attributes(root)})
    if names:
        remarks.changed(root.findall("status")[0], f"transient node attributes are not copied: {', '.join(names)}",
                        "if resources keep running during the move, save the attributes with `ha config convert "
                        "attributes`")  # fmt: skip
