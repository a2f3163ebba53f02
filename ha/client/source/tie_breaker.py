# SPDX-License-Identifier: GPL-2.0-or-later
"""What this node's ccm has found out about the tie-breaker, for `ha status`. The server is not contacted."""

from __future__ import annotations

import os
from collections.abc import Iterator

from ha.ccm import proof_file
from ha.ccm.io.choice import register_of
from ha.ccm.model.proof import Proof, problem
from ha.client.problems import Problem, error
from ha.client.source.cib_choice import chosen_file
from ha.heartbeat.io.config import load
from ha.heartbeat.model.ha_cf import HaCfError
from ha.root import Root


def tie_breaker_findings(root: Root) -> Iterator[Problem]:
    """Yield the tie-breaker's problem with its remedy; nothing if all is well, or a CIB file is shown."""
    path = root.tie_breaker_proof
    if chosen_file() is not None or not os.path.exists(path):
        return
    try:
        proof = proof_file.load(path)
    except OSError as failure:
        text = f"the tie-breaker's state is unknown: {path}: {failure.strerror or failure}"
        yield error("tie-breaker", [root.node_name(), "unknown"], text, "run as root: ha config check")
        return
    if proof is None or not proof.trouble:
        return
    try:
        config = load(root).tie_breaker
    except HaCfError:
        yield proof_error(root, proof, "ha config check")
        return
    register = None if config is None else register_of(config)
    if config is not None and register is not None and register.name == proof.register:
        yield proof_error(root, proof, proof_file.remedy(proof, config, path))


def proof_error(root: Root, proof: Proof, remedy: str) -> Problem:
    """Return the problem of a proof with a trouble. The register is no subject, since its address may hold a secret."""
    return error("tie-breaker", [root.node_name(), proof.verdict], problem(proof), remedy)
