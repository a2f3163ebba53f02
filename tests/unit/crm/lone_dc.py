# SPDX-License-Identifier: GPL-2.0-or-later
"""One crmd as the DC. The test plays its peers and workers, and so can send what a correct scheduler would not."""

from __future__ import annotations

import itertools

from ha.ccm.msg import Member, MembershipEvent, View, ViewId
from ha.cib.msg import Answer, Changed, Leading, Version, Written
from ha.crm import msg
from ha.crm.core.building import build
from ha.crm.model import PROTOCOL_VERSION
from ha.lib.machine import Connected, Fired, Local, Received, Remote, Send, Started, Wall
from ha.lrm.msg import History, OperationResult, Resource
from ha.te.msg import ActionDone, RequestAction
from tests.unit.pe.small_cib import cib

THREE, TWO = ("n1", "n2", "n3"), ("n1", "n2")
DUMMY = {"class": "ocf", "provider": "heartbeat", "type": "Dummy"}
CONNECTION = {"class": "ocf", "provider": "pacemaker", "type": "remote"}
FENCING = {"stonith-enabled": "true"}


class LoneDc:
    """n1, elected by `members`, with its CIB loaded. All members but the `late` ones have joined.

    `contents` are arguments of `small_cib.cib`. Fencing is disabled unless the options enable it.
    """

    def __init__(self, *, nodes=THREE, members=None, late=(), has_tie_breaker=False, **contents):
        self.nodes, self.contents = nodes, contents
        self.machine = build(node="n1", nodes=nodes, initdead_ms=1, has_tie_breaker=has_tie_breaker)
        self.now, self.effects, self.view = 1, [], None
        self._numbers, self._serials = itertools.count(1), {}
        self.step(Started(incarnation="n1-1", seed=1))
        self.step(Wall(1_000_000))
        for worker in ("ccm", "cib", "stonithd", "attrd", "tengine", "pengine"):
            self.step(Connected(Local(worker)))
        self.now = 5
        self.enter(*(members or nodes), late=late)

    @property
    def dc(self):
        return self.machine.dc

    def step(self, event):
        self.effects += self.machine.step(event, self.now)

    def give(self, sender, message):
        """Deliver a message from a worker, or from the crmd of a node."""
        self.step(Received(Remote(sender, "crmd") if sender in self.nodes else Local(sender), message))

    def fire(self, timer):
        self.step(Fired(timer))

    def take(self, kind):
        """Return the messages of this kind that were sent since the last call for it."""
        found = [each for each in self.effects if isinstance(each, Send) and isinstance(each.message, kind)]
        self.effects = [each for each in self.effects if each not in found]
        return [each.message for each in found]

    def enter(self, *members, late=()):
        """Enter a new view, win its election, load the CIB and let the members join."""
        self.change_view(*members)
        for node in members[1:]:
            self.give(node, msg.LeaderIs(view=self.view.id, term=0, dc="", established=False))
        for node in members[1:]:
            self.request_join(node, "first")
        self.load()
        self.give("lrmd", History(results=[], running=[]))
        for node in members[1:]:
            if node not in late:
                self.join(node)

    def change_view(self, *members):
        before = self.view.names() if self.view else ()
        self.view = View(
            id=ViewId(instance=next(self._numbers), coordinator="c"),
            members=tuple(Member(node=node, born_on=1) for node in members),
            quorate=2 * len(members) > len(self.nodes),
            votes=dict.fromkeys(self.nodes, 1),
            lost=tuple(node for node in before if node not in members),
        )
        self.give("ccm", MembershipEvent(event="NEW_MEMBERSHIP" if self.view.quorate else "INVALID", view=self.view))

    def load(self, text=None):
        self.dc.cib.query("")
        request_id = next(key for key, scope in self.dc.cib.pending_queries.items() if not scope)
        xml = text or cib(nodes=self.nodes, **self.contents).decode()
        self.give("cib", Answer(request_id=request_id, xml=xml, version=Version(0, 1, 0)))

    def become_primary(self):
        """Let cib accept the DC's claim, so that writes can be committed and the scheduler can run."""
        self.give("cib", Leading(view=self.view.id, version=Version(0, 1, 0)))
        self.give("cib", Changed(generation=1, version=Version(0, 1, 0), digest=""))
        self.load()
        self.commit()

    def commit(self):
        """Commit the DC's writes, and those that follow from them."""
        while self.dc.cib.pending_writes:
            self.give("cib", Written(request_id=next(iter(self.dc.cib.pending_writes)), outcome="committed"))

    @property
    def _term(self):
        return self.machine.member.role.term

    def request_join(self, node, incarnation, **fields):
        fields = {"feature_set": PROTOCOL_VERSION, "knows_remote_nodes": True, **fields}
        self.give(node, msg.JoinRequest(view=self.view.id, term=self._term, incarnation=incarnation, **fields))

    def confirmation(self, incarnation, results=(), **fields):
        fields = {"view": self.view.id, "term": self._term, "running": [], **fields}
        return msg.JoinConfirm(incarnation=incarnation, results=list(results), **fields)

    def join(self, node, results=(), **fields):
        incarnation = f"life-{next(self._numbers)}"
        self.request_join(node, incarnation)
        self._serials[node] = incarnation, itertools.count(1)
        self.give(node, self.confirmation(incarnation, results, **fields))
        assert self.dc.joins.is_confirmed(node)

    def key(self, target_rc=0):
        return f"1:{next(self._numbers)}:{target_rc}:{self.machine.member.context.te_uuid}"

    def result(self, name, operation, rc=0, agent=DUMMY, **fields):
        resource = Resource(id=name, agent_class=agent["class"], provider=agent["provider"], agent_type=agent["type"])
        defaults = {"interval_ms": 0, "status": "done", "user_data": self.key(), "call_id": next(self._numbers)}
        return OperationResult(resource=resource, operation=operation, rc=rc, **defaults | fields)

    def report(self, node, result):
        incarnation, serials = self._serials[node]
        self.give(node, msg.Report(incarnation=incarnation, serial=next(serials), result=result))

    def has_run(self, node, name, *operations):
        """Let a member report successful operations."""
        for operation in operations:
            self.report(node, self.result(name, operation))

    def begin_transition(self):
        if self.dc.transition.id is None:
            self.dc.graph.start("<transition_graph/>")

    def request(self, task, name, node, *, agent=DUMMY, router="", **meta):
        """Request an operation as tengine does. Return the reason if the DC refuses it, and otherwise ""."""
        return self._request(
            kind="rsc_op", task=task, node=node, router=router, resource={"id": name, **agent}, meta=meta
        )

    def request_event(self, task, node, *, node_is_probed=False, **meta):
        return self._request(kind="crm_event", task=task, node=node, node_is_probed=node_is_probed, meta=meta)

    def _request(self, **fields):
        self.begin_transition()
        self.take(ActionDone)
        self.last_key = self.key()
        numbers = {"transition_id": self.dc.transition.id, "action_id": next(self._numbers)}
        self.give("tengine", RequestAction(transition_key=self.last_key, **numbers, **fields))
        return "".join(each.reason for each in self.take(ActionDone))

    def orders(self):
        """Return what was sent to the other members since the last call, as "OPERATION RESOURCE"."""
        operations = (order.what for order in self.take(msg.Order))
        return [f"{each.operation} {each.resource.id}" for each in operations]
