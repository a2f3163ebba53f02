# SPDX-License-Identifier: GPL-2.0-or-later
"""Simulates a transition with all the effects that it has on the status of a real cluster.

crm_simulate only prints cancellations, history deletions, fail count resets and shutdowns. This player also applies
them, or else the scheduler would request them again in every later transition.
"""

from __future__ import annotations

from functools import cached_property

from lxml.etree import _Element as Element

from ha.cib.language.history import LAST_FAILURE
from ha.cib.language.implied_stops import ATTRIBUTE, implied_stops_text, parse_implied_stops
from ha.cib.language.values import is_true
from ha.pe.core.status.failcounts import base_name
from ha.pe.simulate.edited_cib import PROGRAM
from ha.pe.simulate.play import Player


class ClusterPlayer(Player):
    """Simulates every action as successful, and updates the CIB status as a real cluster would."""

    @cached_property
    def _failure_attributes(self) -> dict[Element, dict[str, list[Element]]]:
        """Return the cache of failure attributes, by node_state and resource. No action fails, so it stays valid."""
        return {}

    def _do(self, action: Element) -> None:
        if action.get("operation") == "cancel" and action.tag == "rsc_op":
            self.done.add(str(action.get("id")))
        else:
            super()._do(action)
        task, node = str(action.get("operation")), action.get("on_node")
        for down in action.iterfind("downed/node"):
            self._mark_node_down(str(down.get("id")), is_fenced=task == "stonith")
        if action.tag == "pseudo_event" or node is None:
            return
        if task in ("start", "reload", "reload-agent"):
            self._drop_old_digests(action, node)
        if task == "do_shutdown":
            self.cib.set_node(node, up=False)
            self.cib.forget_node(node)
        elif task in ("delete", "lrm_delete"):
            self._forget(action, node)
        elif task == "cancel":
            self._cancel(action, node)
        elif task == "stop":
            self._end_recurring(action, node)
        elif task == "start":
            self._mark_remote_node_up(action)
        elif task == "clear_failcount":
            self._clear_failures(action, node)
        elif task == "notify":
            self._clear_implied_stops(action)

    def _clear_implied_stops(self, action: Element) -> None:
        """Remove a primitive from the marks of fenced nodes after its post-stop, as the DC does."""
        primitive = action.find("primitive")
        if primitive is None or not str(action.get("operation_key")).endswith("_post_notify_stop_0"):
            return
        for state in self.cib.status.iterfind(f"node_state[@{ATTRIBUTE}]"):
            marked = parse_implied_stops(state.get(ATTRIBUTE)).items()
            others = {name: role for name, role in marked if base_name(name) != base_name(str(primitive.get("id")))}
            state.set(ATTRIBUTE, implied_stops_text(others))

    def _mark_node_down(self, id: str, *, is_fenced: bool) -> None:
        """Mark the node with this id as down, and erase its operation history.

        A remote node keeps its history unless it is fenced: stopping a failed connection stops nothing there.
        """
        states = [s for s in self.cib.status.iterchildren("node_state") if s.get("id") == id]
        for state in states:
            name = str(state.get("uname", id))
            self.cib.set_node(name, up=False)
            is_remote = is_true(state.get("remote_node"))
            if is_fenced or not is_remote:
                self.cib.forget_node(name)
            if is_fenced and is_remote:
                state.set("node_fenced", "1")

    def _mark_remote_node_up(self, action: Element) -> None:
        """If this start is that of a remote connection, mark its remote or guest node as up.

        A node that was up keeps its history and attributes: only its connection host was lost.
        """
        primitive = action.find("primitive")
        assert primitive is not None
        if primitive.get("type") != "remote" or primitive.get("provider") != "pacemaker":
            return
        name = str(primitive.get("id"))
        if not is_true(self.cib.node_state(name).get("in_ccm")):
            self.cib.forget_node(name)
        self.cib.set_node(name, up=True).attrib.update({"remote_node": "true", "node_fenced": "0"})

    def _drop_old_digests(self, action: Element, node: str) -> None:
        """Remove the restart and secure digests from simulated results.

        A simulated result replaces only op-digest, so the others would still describe the old parameters.
        """
        for history in self._histories(action, node):
            for op in history.iterchildren("lrm_rsc_op"):
                if op.get("crm-debug-origin") == PROGRAM:
                    for name in ("op-force-restart", "op-restart-digest", "op-secure-params", "op-secure-digest"):
                        op.attrib.pop(name, "")

    def _end_recurring(self, action: Element, node: str) -> None:
        """Remove the recurring operations of a stopped resource. Keep its last failure, on which on-fail depends."""
        for history in self._histories(action, node):
            for op in history.findall("lrm_rsc_op"):
                if op.get("interval", "0") != "0" and not _is_failure(op):
                    history.remove(op)

    def _histories(self, action: Element, node: str) -> list[Element]:
        primitive = action.find("primitive")
        assert primitive is not None
        state = self.cib.node_state(node, action.get("on_node_uuid"))
        known = self.cib.histories(state)
        return [known[name] for name in {primitive.get("id"), primitive.get("long-id")} if name in known]

    def _forget(self, action: Element, node: str) -> None:
        for history in self._histories(action, node):
            self.cib.forget_history(node, history)

    def _cancel(self, action: Element, node: str) -> None:
        attributes = action.find("attributes")
        assert attributes is not None
        interval, task = attributes.get("CRM_meta_interval"), attributes.get("CRM_meta_operation")
        for history in self._histories(action, node):
            for op in history.findall("lrm_rsc_op"):
                if op.get("interval") == interval and op.get("operation") == task and not _is_failure(op):
                    history.remove(op)

    def _clear_failures(self, action: Element, node: str) -> None:
        primitive = action.find("primitive")
        assert primitive is not None
        state = self.cib.node_state(node, action.get("on_node_uuid"))
        if state not in self._failure_attributes:
            self._failure_attributes[state] = _failure_attributes(state)
        for name in (primitive.get("id"), primitive.get("long-id")):
            for pair in self._failure_attributes[state].pop(str(name), ()):
                parent = pair.getparent()
                assert parent is not None
                parent.remove(pair)
        for history in self._histories(action, node):
            for op in history.findall("lrm_rsc_op"):
                if _is_failure(op):
                    history.remove(op)


def _is_failure(op: Element) -> bool:
    return str(op.get("id")).endswith(LAST_FAILURE)


def _failure_attributes(state: Element) -> dict[str, list[Element]]:
    found: dict[str, list[Element]] = {}
    for pair in state.iterfind("transient_attributes/instance_attributes/nvpair"):
        name = str(pair.get("name"))
        for prefix in ("fail-count-", "last-failure-"):
            if name.startswith(prefix):
                found.setdefault(name.removeprefix(prefix).partition("#")[0], []).append(pair)
    return found
