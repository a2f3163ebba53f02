# SPDX-License-Identifier: GPL-2.0-or-later
"""Agrees with the ccms of the other nodes which nodes form the cluster, and tells the modules of this node.

    membership    the Machine: events, lives, timers
    agreement     what is promised, proposed, accepted, installed, doubted
    multicast     what the modules say to all members, and that survivors have heard the same of it
    reporter      what this node says of itself to the others
    context       what these share: the durable state, the effects
    connectivity  who hears whom, from heartbeat and from the others' reports
    clique        the largest set of nodes that all hear each other
    flapping      who comes and goes is held out for a growing time
    succession    from one view to the next: ages, joined, lost
    quorum        which set may act as the cluster: plug-ins
    enrolment     nodes that are added and deleted while the cluster runs
    forced_quorum nodes that go on without quorum, by an operator's word
    tie_breaker   which half goes on after an even split

The protocol

1. Report. Whenever what a node hears changes, or the view it holds, it broadcasts a Reach with its Report. Somewhat
   later it passes on to those that cannot hear the author what others report, if that is needed still. From equal
   reports every node computes the same fully connected group for itself, and the same coordinator: its most senior
   member. Nodes that crash together are given up within one keepalive: heartbeat says whether more are about to be, and
   then all of them are reported, and a view proposed, once.
2. Propose. A coordinator whose group differs from its view proposes a view of that group at once, without waiting:
   instance one above all that anyone reported. Meanwhile it makes its own promise durable.
3. Accept. A member whose own group and coordinator are the same, and that promised no such or higher instance, makes
   the promise durable, the proposal with it, and accepts. Until it agrees it answers with its Reach; it keeps the
   proposal and accepts as soon as its own heartbeat has seen what the coordinator has.
4. Install. When all members accepted, none lacks a multicast, and nothing higher was promised meanwhile, the
   coordinator makes the view durable, tells its modules and reports it as held. That report is the order to install:
   whoever promised a view and learns that anyone holds it knows that all its members had agreed, whatever became of
   the coordinator.

A loss that all survivors have seen is thus agreed after two message delays, and everywhere in force after three.
Timers only repeat what may be lost, and give up on a ccm that says nothing at all though its node is heard.

Why it is safe

* One content per id: only the incarnation named in the id makes proposals of that id, each with a greater instance than
  the one before; incarnations are never reused. So ids are neither (P2).
* Agreed before told: a view is held only after every member had promised it durably, in the life named in the view.
* In order: a promise is strictly greater than every earlier one of that node, and a view is installed only while it
  is the node's latest promise. Instances grow at every node, through crashes too. A member that promised on may skip
  a view, and never goes back to one.
* Majorities of the nodes intersect; `quorum` says why two halves of two nodes are never quorate together, `enrolment`
  why that holds while nodes are added and deleted.
* A restarted worker takes up the view it held only when all its members still hold it, or would, and it has promised
  nothing since; a node in a new life (boot, clean leave) never does.
* A life that left, or whose fencing is confirmed, is never a member again: such a node takes a new life.

Sources: the two-phase agreement with numbered promises is that of single-decree Paxos (Lamport 2001) with all members
as the quorum, as in the virtual synchrony of Isis (Birman 1987); the events are those of Heartbeat's CCM.
"""

from __future__ import annotations

from collections.abc import Mapping

from ha.ccm.core import quorum
from ha.ccm.core.context import Context
from ha.ccm.core.membership import Ccm
from ha.ccm.core.tie_breaker import TieBreaker
from ha.ccm.msg import NodeList
from ha.heartbeat.model.tie_breaker import TieBreakerConfig
from ha.machine import Machine

REPEAT_MS = 50
"""How soon what was not answered is said again; twice as long after each time without progress."""

REPEAT_MS_PER_NODE = 8
"""Not sooner than so long for each node: when all ask all, the answers must be through before they ask again."""


def build(
    *,
    node: str,
    nodes: tuple[str, ...],
    keepalive_ms: int = 200,
    deadtime_ms: int = 1_000,
    initdead_ms: int = 30_000,
    repeat_ms: int = REPEAT_MS,
    weights: Mapping[str, int] | None = None,
    tie_breaker: TieBreakerConfig | None = None,
    tie_breaker_wait_ms: int = 0,
    autojoin: bool = False,
) -> Machine:
    """The ccm of `node` in a cluster of the configured `nodes` (ha.cf), which may have weights. ValueError for weights
    that cannot be.

    `nodes` count until the cluster agrees on other ones at run time. A node that is not among them has no vote, and
    waits to be taken in. `autojoin`: who is heard and is no node yet is taken in.

    A ccm that does not answer while its node is heard is given two deadtimes and four keepalives, so that rmd can
    replace a hung one (deadline 1 s, fast profile 300 ms) before its node is cut out for it.

    `tie_breaker_wait_ms`: `HaCf.tie_breaker_wait_ms`. With a `tie_breaker` of kind lease or http the shell serves
    ReadRegister and WriteRegister.
    """
    node_list = NodeList(quorum.votes_of(nodes, weights or {}))
    context = Context(node=node, node_list=node_list, has_tie_breaker=tie_breaker is not None)
    return Ccm(
        context,
        None if tie_breaker is None else _build_tie_breaker(context, tie_breaker, tie_breaker_wait_ms),
        autojoin=autojoin,
        silence_ms=2 * deadtime_ms + 4 * keepalive_ms,
        initdead_ms=initdead_ms,
        repeat_ms=max(repeat_ms, REPEAT_MS_PER_NODE * len(nodes)),
    )


def _build_tie_breaker(context: Context, config: TieBreakerConfig, wait_ms: int) -> TieBreaker:
    if config.kind == "ping":
        return TieBreaker(context, "ping", timeout_ms=wait_ms, ping=config.target)
    return TieBreaker(context, "register", timeout_ms=wait_ms)


__all__ = ["REPEAT_MS", "build"]
