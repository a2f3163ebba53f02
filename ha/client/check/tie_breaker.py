# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests the tie-breaker for `ha config check`, before a partition needs it."""

from __future__ import annotations

import os
import pwd
import select
import signal
import traceback
from collections.abc import Iterator

import msgspec

from ha.ccm import proof_file
from ha.ccm.io.choice import register_of
from ha.ccm.io.race import Race
from ha.ccm.io.register import TRIAL_TIMEOUT_MS, Register
from ha.ccm.model.proof import Proof, updated
from ha.client.problems import Problem
from ha.client.source.tie_breaker import proof_error
from ha.heartbeat.model.tie_breaker import TieBreakerConfig
from ha.rmd.io import directories
from ha.root import Root

REQUESTS_PER_ROUND = 5
"""The most requests that one round of a race sends in sequence."""


def tie_breaker_errors(root: Root, config: TieBreakerConfig) -> Iterator[Problem]:
    """Yield what keeps the tie-breaker from deciding safely, with the remedy."""
    register = register_of(config)
    if register is None:
        return
    proof = _race_in_child(register, directories.cluster_owner(root), config.timeout_ms)
    path = root.tie_breaker_proof
    try:
        stored = proof_file.load(path)
    except OSError:
        stored = None  # not for this user to read, or damaged, which ccm reports and repairs
    if stored is not None and stored.register == register.name:
        proof = updated(stored, proof)
    if proof.trouble:
        yield proof_error(root, proof, proof_file.remedy(proof, config, path))


def _race_in_child(register: Register, owner: tuple[int, int] | None, timeout_ms: int) -> Proof:
    """Test that concurrent writes to the register have exactly one winner, and return the result.

    The test runs as ccm's user in a child process, which can be killed if a network share hangs. The child writes a
    space for each completed step, and then the result as JSON.
    """
    ours, theirs = os.pipe()
    pid = os.fork()
    if pid == 0:
        try:
            if owner is not None:
                os.initgroups(pwd.getpwuid(owner[0]).pw_name, owner[1])
                os.setgid(owner[1])
                os.setuid(owner[0])
            proof = Race(register, lambda: os.write(theirs, b" ")).run()
            os.write(theirs, msgspec.json.encode(proof))
        except Exception:
            traceback.print_exc()
        finally:
            os._exit(0)
    os.close(theirs)
    output, limit_ms = b"", 3 * timeout_ms
    with open(ours, "rb", buffering=0) as pipe:
        while select.select([pipe], [], [], limit_ms / 1000)[0]:
            if not (chunk := pipe.read(4096)):
                break
            output, limit_ms = output + chunk, REQUESTS_PER_ROUND * max(timeout_ms, TRIAL_TIMEOUT_MS)
        else:
            os.kill(pid, signal.SIGKILL)
            return Proof(register.name, "unproven", f"{register.name}: no answer within {limit_ms} ms")
    os.waitpid(pid, 0)
    if not output.strip():
        return Proof(register.name, "unproven", f"{register.name}: the test ended without a result")
    return msgspec.json.decode(output, type=Proof)
