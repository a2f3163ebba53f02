# SPDX-License-Identifier: GPL-2.0-or-later
"""Failed starts of resources whose stored secret changes. No I/O.

The scheduler forgets a failed start when the resource's parameters change. It cannot see the change of a stored
secret, because the CIB has only `lrm://`. So the plan that stores the secret also cleans up a fence device, which
disturbs no service. The cleanup of another resource may move services, and is left to the operator.
"""

from __future__ import annotations

import copy
import re
from collections.abc import Collection, Iterable

from lxml import etree
from lxml.etree import _Element as Element

from ha.cib.language.history import LAST_FAILURE, OK
from ha.client.plan.model import SecretSource, configured_name

FENCE_CLASS = "stonith"
_FAILURE_ATTRIBUTE = re.compile(r"(?:fail-count|last-failure)-([^#]+)#")


def failed_starts(cib: Element, names: Collection[str]) -> list[str]:
    """Return those of the primitives whose start has failed on a node."""
    failed = (configured_name(each.get("id", "")) for each in _histories(cib) if _has_failed_start(each))
    return [name for name in dict.fromkeys(failed) if name in names]


def retried_devices(cib: Element, secrets: Iterable[SecretSource]) -> list[str]:
    """Return the fence devices that are cleaned up when these secrets are stored."""
    return failed_starts(cib, fence_devices(cib, {each.resource for each in secrets}))


def fence_devices(cib: Element, names: Collection[str]) -> set[str]:
    """Return those of the primitives that the nodes know as fence devices."""
    known = (configured_name(each.get("id", "")) for each in _histories(cib) if each.get("class") == FENCE_CLASS)
    return set(known).intersection(names)


def drill_advice(name: str) -> str:
    """Return the sentence for a fence device whose earlier tests still count, although its secret has changed."""
    return f"{name} is not tested with its new secret, and cannot fence if that is wrong; run: ha fencing drill {name}"


def retry_advice(name: str) -> str:
    """Return the sentence for a resource that a new secret alone does not start."""
    return f"the start of {name} has failed, and a new secret does not repeat it; run: ha resource cleanup {name}"


def after_cleanup(cib: Element, names: Collection[str]) -> Element:
    """Return the <cib> as a cleanup of these primitives leaves it."""
    if not names:
        return cib
    cleaned = copy.deepcopy(cib)
    for history in _histories(cleaned):
        if configured_name(history.get("id", "")) in names and _has_failed_start(history):
            etree.strip_elements(history, "lrm_rsc_op")
    for values in cleaned.iterfind("status/node_state/transient_attributes/instance_attributes"):
        for pair in values.findall("nvpair"):
            if (match := _FAILURE_ATTRIBUTE.match(pair.get("name", ""))) and configured_name(match[1]) in names:
                values.remove(pair)
    return cleaned


def _histories(cib: Element) -> list[Element]:
    return cib.findall("status/node_state/lrm/lrm_resources/lrm_resource")


def _has_failed_start(history: Element) -> bool:
    starts = history.iterfind("lrm_rsc_op[@operation='start']")
    return any(each.get("id", "").endswith(LAST_FAILURE) and each.get("rc-code") != str(OK) for each in starts)
