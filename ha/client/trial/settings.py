# SPDX-License-Identifier: GPL-2.0-or-later
"""What a trial adds to the configuration. The resource's own target-role is never changed.

* The lock, a set of meta attributes on each primitive, names the trial's process. It also keeps the resource's
  failures from moving other resources.
* The fence guard.
* The lease: rules that enable the resource, ban it from all nodes but one, and disable its dependents. They expire
  unless the trial renews them, so the cluster stops the resource even if the trial's process or node dies.

The ids of the lock and the lease begin with the trial's id.
"""

from __future__ import annotations

import re
import time
from collections.abc import Collection, Iterator, Mapping
from typing import Literal

from lxml import etree
from lxml.etree import _Element as Element
from msgspec import Struct

from ha.client.editing import fence_guard
from ha.client.editing.operation_elements import Operations, interval_of, remove, role_of
from ha.client.editing.values import META, TRIAL_ID_PREFIX
from ha.pe.model.operation_rules import TRIAL, TRIAL_END, is_enabled

LEASE_S = 30
Phase = Literal["locked", "running", "stopping", "left"]
"""A trial is "left" if it has ended, but its settings are still needed because the resource has failed."""

_LOCK = re.compile(rf"({TRIAL_ID_PREFIX}[0-9a-f]+) node=(\S+) pid=([0-9]{{1,9}}) {TRIAL_END.pattern}")
_OWN_GUARD = "-claim-and-guard"
"""Ends the id of a lock whose primitive had no fence guard before the trial."""


class Lock(Struct, frozen=True):
    """The id of a trial, its process, and the Unix time at which it counts as abandoned."""

    id: str
    node: str
    pid: int
    until_s: int


class Setup(Struct, frozen=True):
    """What a trial runs, and where."""

    primitives: tuple[str, ...]
    placed: str
    """The resource that a location constraint must name."""
    role: str
    node: str = ""
    kept_stopped: tuple[str, ...] = ()
    """The enabled primitives that only wait for those on trial, and must stay stopped."""


def locks(configuration: Element, primitives: Collection[str]) -> set[Lock]:
    """Return the locks on any of these primitives."""
    pairs = (pair for each in _named(configuration, primitives) for pair in each.iterfind(f"{META}/nvpair"))
    matches = (_LOCK.fullmatch(pair.get("value", "")) for pair in pairs if pair.get("name") == TRIAL)
    return {Lock(each[1], each[2], int(each[3]), int(each[4])) for each in matches if each}


def clear(configuration: Element, trial_id: str) -> None:
    """Remove everything that a trial has added."""
    own = [each for each in configuration.iter(META, "op", "rsc_location") if f"{trial_id}-" in each.get("id", "")]
    for element in own:
        if element.tag == "op":
            remove(element)
        elif (parent := element.getparent()) is not None:
            parent.remove(element)
            if element.get("id", "").endswith(_OWN_GUARD):
                fence_guard.release(configuration, parent)


def put(configuration: Element, lock: Lock, setup: Setup, phase: Phase) -> None:
    """Write the settings of a phase in place of those that any trial has for these primitives."""
    for each in locks(configuration, setup.primitives):
        clear(configuration, each.id)
    owner = f"{lock.id} node={lock.node} pid={lock.pid} until={0 if phase == 'left' else lock.until_s}"
    values = {TRIAL: owner, "critical": "false", "migration-threshold": "1", "failure-timeout": "0"}
    for number, primitive in enumerate(_named(configuration, setup.primitives)):
        stem = f"{lock.id}-{number}"
        _add_set(primitive, stem + ("-claim" if fence_guard.is_guarded(primitive) else _OWN_GUARD), values)
        fence_guard.add(configuration, primitive)
        if phase != "locked":
            _add_monitor(Operations(configuration, primitive), lock.id)
        if phase == "running":
            _add_rule(_add_set(primitive, f"{stem}-start", {"target-role": setup.role}), lock.until_s)
    for number, primitive in enumerate(_named(configuration, setup.kept_stopped)):
        disabling = _add_set(primitive, f"{lock.id}-{number}-hold", {"target-role": "Stopped"})
        if phase != "left":
            _add_rule(disabling, lock.until_s)
    if setup.node and phase != "left":
        (constraints,) = configuration.findall("constraints")
        ban = etree.SubElement(constraints, "rsc_location", id=f"{lock.id}-ban", rsc=setup.placed)
        rule = _add_rule(ban, lock.until_s, "-INFINITY")
        etree.SubElement(rule, "expression", id=f"{lock.id}-node", attribute="#uname", operation="ne", value=setup.node)


def _named(configuration: Element, names: Collection[str]) -> Iterator[Element]:
    return (each for each in configuration.findall("resources//primitive") if each.get("id") in names)


def _add_set(primitive: Element, identity: str, values: Mapping[str, str]) -> Element:
    block = etree.SubElement(primitive, META, id=identity, score="INFINITY")
    for name, value in values.items():
        etree.SubElement(block, "nvpair", id=f"{identity}-{name}", name=name, value=value)
    return block


def _add_rule(holder: Element, until_s: int, score: str = "0") -> Element:
    holder.insert(0, rule := etree.Element("rule", id=f"{holder.get('id')}-rule", score=score))
    end = time.strftime("%Y-%m-%d %H:%M:%SZ", time.gmtime(until_s))
    etree.SubElement(rule, "date_expression", id=f"{holder.get('id')}-end", operation="lt", end=end)
    return rule


def _add_monitor(operations: Operations, trial_id: str) -> None:
    """Add a recurring monitor, unless the started resource gets one anyway."""
    monitors = [each for each in (*operations.own(), *operations.inherited()) if each.get("name") == "monitor"]
    if not any(interval_of(each) and is_enabled(each) and role_of(each) == "unpromoted" for each in monitors):
        unused_s = max(map(interval_of, monitors), default=0) // 1000 + 60
        operations.named("monitor", trial_id)  # the new monitor would hide those of a template
        values = {"name": "monitor", "interval": f"{unused_s}s", "on-fail": "restart"}
        operations.add(etree.Element("op", values), trial_id)
