# SPDX-License-Identifier: GPL-2.0-or-later
"""Replaces the operation digests that cover masked values by digests of the masks.

Problem. The history has the MD5 of each operation's parameters. A reader of the report could test guesses of a password
with it, and a replay would restart every resource whose parameters are masked.

Rule. A digest that matches the configuration is computed again with the masks. Any other digest of such a resource is
replaced by zeros, so it still does not match.
"""

from __future__ import annotations

import re
import time
from collections.abc import Mapping, Sequence

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.checks import ATTRIBUTES
from ha.cib.language.digests import CHECKS, matches, operation_digest, public_parameters, restart_parameters
from ha.cib.language.history import digested_task
from ha.cib.language.values import integer
from ha.pe.core.configuration.digests import calculate
from ha.pe.model.cluster import Cluster
from ha.pe.model.document import CibError
from ha.pe.view import view_of

UNKNOWN = "0" * 32
_ATTRIBUTES = ("op-digest", "op-restart-digest", "op-secure-digest")
_UNFENCING = re.compile(r"(?P<head>(?P<device>[^,:]+):[^,]*:)(?P<digest>[0-9a-f]{32})")
"""One entry of the node attributes #digests-all and #digests-secure."""

Masks = Mapping[tuple[str, str], str]
"""The masked value for a parameter's name and value."""


class Digests:
    """The replacements for the CIBs of one report. Most digests repeat, so few CIBs have to be evaluated."""

    def __init__(self) -> None:
        self._replacements: dict[str, str] = {}

    def replace(self, cib: Element, pairs: Sequence[tuple[Element, str]]) -> None:
        """Replace the digests in a CIB that still has its secrets. `pairs` has its nvpairs with their masked values."""
        masks = {(pair.get("name", ""), pair.get("value", "")): shown for pair, shown in pairs}
        spared = _without_masks(cib, [pair for pair, _ in pairs])
        entries = [
            (state.get("uname", ""), history.get("id", ""), done)
            for state in cib.iterfind("status/node_state")
            for history in state.iter("lrm_resource")
            if history.get("id", "").partition(":")[0] not in spared
            for done in history.iterfind("lrm_rsc_op[@op-digest]")
        ]
        unfenced = [
            (state.get("uname", ""), pair)
            for state in cib.iterfind("status/node_state")
            for pair in state.iterfind("transient_attributes//nvpair")
            if pair.get("name") in ("#digests-all", "#digests-secure")
        ]
        new = [entry for entry in entries if not self._replacements.keys() >= set(_digests_of(entry[2]))]
        if (new or unfenced) and (cluster := _evaluated(cib)) is not None:
            for node, resource, done in new:
                self._learn(cluster, node, resource, done, masks)
            for node, pair in unfenced:
                for found in _UNFENCING.finditer(pair.get("value", "")):
                    self._learn_unfencing(cluster, node, found["device"], found["digest"], masks)
        for _, _, done in entries:
            for name in (name for name in _ATTRIBUTES if name in done.attrib):
                done.set(name, self._replacements.get(done.get(name, ""), UNKNOWN))
        for _, pair in unfenced:
            pair.set("value", _UNFENCING.sub(self._unfencing_entry, pair.get("value", "")))

    def _unfencing_entry(self, found: re.Match[str]) -> str:
        return found["head"] + self._replacements.get(found["digest"], UNKNOWN)

    def _learn(self, cluster: Cluster, node_name: str, resource_id: str, done: Element, masks: Masks) -> None:
        node, resource = cluster.node(node_name), cluster.find(resource_id)
        if node is None or resource is None:
            return
        interval_ms = integer(done.get("interval")) or 0
        given = calculate(resource, digested_task(done), interval_ms, node, None, False).parameters
        covered = (
            given,
            restart_parameters(given, done.get("op-force-restart")),
            public_parameters(given, done.get("op-secure-params", "")),
        )
        for name, parameters in zip(_ATTRIBUTES, covered, strict=True):
            self._store(done.get(name, ""), parameters, masks)

    def _learn_unfencing(self, cluster: Cluster, node_name: str, device_id: str, digest: str, masks: Masks) -> None:
        node, device = cluster.node(node_name), cluster.find(device_id)
        if node is not None and device is not None:
            current = calculate(device, "stonith-on", 0, node, None, True)
            self._store(digest, current.parameters, masks)
            self._store(digest, current.public_parameters, masks)

    def _store(self, digest: str, parameters: Mapping[str, str], masks: Masks) -> None:
        if matches(digest, parameters):
            shown = {name: masks.get((name, value), value) for name, value in parameters.items()}
            for name in shown.keys() & CHECKS:
                shown[name] = " ".join(masks.get((ATTRIBUTES["http"], word), word) for word in shown[name].split(" "))
            self._replacements[digest] = operation_digest(shown)


def _digests_of(done: Element) -> list[str]:
    return [digest for name in _ATTRIBUTES if (digest := done.get(name))]


def _without_masks(cib: Element, pairs: Sequence[Element]) -> set[str]:
    """Return the primitives that have no masked parameter of their own, of a parent, a template or a reference."""
    holders = {next(pair.iterancestors("primitive", "group", "clone", "master", "bundle"), None) for pair in pairs}
    return {
        primitive.get("id", "")
        for primitive in cib.iterfind("configuration/resources//primitive")
        if holders.isdisjoint((primitive, *primitive.iterancestors()))
        and not (pairs and primitive.xpath("@template | .//@id-ref | ancestor::*/instance_attributes//@id-ref"))
    }


def _evaluated(cib: Element) -> Cluster | None:
    try:
        return view_of(etree.tostring(cib), int(cib.get("execution-date") or time.time()))
    except (CibError, ValueError):
        return None  # such a CIB cannot be replayed either, and its digests become zeros
