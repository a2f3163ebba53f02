# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the resources that would run DLM with an unsuitable fence program. Source: dlm_controld(8)."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator

from ha.config.validation.finding import Finding
from ha.config.validation.parameters import PARAMETERS
from ha.config.validation.tree import Tree, label
from ha.lib.errors import Error

AGENT_TYPE = "controld"
FENCING_OPTIONS = re.compile(r"(?:^|\s)(?:(?:-f|--enable_fencing)[\s=]*0|--fence_all)\b")
"""With these, the daemon's command line overrides dlm.conf."""

DlmFault = Callable[[], Error | None]
"""Returns what is wrong with the fence program in this node's dlm.conf."""


def dlm_findings(tree: Tree, read_fault: DlmFault) -> Iterator[Finding]:
    """Yield an error for each DLM resource that takes its fence program from a dlm.conf that has a fault."""
    for primitive in tree.primitives:
        if (agent := tree.agent_of(primitive)) is None or (agent.agent_class, agent.type) != ("ocf", AGENT_TYPE):
            continue
        arguments = (pair.value for pair in tree.inherited_pairs(primitive, PARAMETERS) if pair.name == "args")
        if not any(map(FENCING_OPTIONS.search, arguments)) and (fault := read_fault()) is not None:
            text = f"resource {label(primitive)}: {fault.text}"
            yield Finding("error", "parameter-value", label(primitive), "fence_all", text, remedy=fault.remedy)
