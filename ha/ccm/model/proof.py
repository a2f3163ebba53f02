# SPDX-License-Identifier: GPL-2.0-or-later
"""What a node knows about the safety of its tie-breaker, and how a new race changes that.

A server that tests a write's condition and stores the data without a lock in between answers single requests
correctly, and grants quorum to both halves of a partition. So a register is trusted only after racing writers have
shown one winner in every round (`ha.ccm.io.race`).

A proof outlasts outages and restarts, because a node may have to ask just after either. A disproof outlasts later
races that pass, because a racy server passes some by luck: only an operator withdraws it.
"""

from __future__ import annotations

from typing import Literal, TypeAlias

from msgspec import Struct

Verdict: TypeAlias = Literal["unproven", "proven", "unsafe"]


class Proof(Struct, frozen=True):
    register: str
    """The name of the register. A proof says nothing about another one."""
    verdict: Verdict
    trouble: str = ""
    """Why the register cannot decide now; empty if it can."""


def untested(register: str) -> Proof:
    """Return the state of a register whose first race has not ended."""
    return Proof(register, "unproven", f"{register}: the test with racing writers has not finished yet")


def updated(known: Proof, latest: Proof) -> Proof:
    """Return the stored proof updated with the latest test. "unsafe" is permanent, and an inconclusive test keeps the
    verdict.
    """
    assert known.register == latest.register
    if known.verdict == "unsafe":
        return known
    if latest.verdict == "unproven":
        return Proof(known.register, known.verdict, latest.trouble)
    return latest


def problem(proof: Proof) -> str:
    """Return a message for the operator on what is wrong with the tie-breaker, or "" if nothing is."""
    if proof.verdict == "unsafe":
        return f"the tie-breaker is unsafe and grants no quorum: {proof.trouble}"
    if proof.verdict == "unproven":
        return f"the tie-breaker is unproven and grants no quorum: {proof.trouble}"
    return f"the tie-breaker failed its last test and may not decide: {proof.trouble}" if proof.trouble else ""
