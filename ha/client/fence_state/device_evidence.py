# SPDX-License-Identifier: GPL-2.0-or-later
"""What fence device tests and the operation history show about whether a device works.

stonithd tries every enabled device, whether it is started or not. A prediction must also know whether that try would
succeed. Each node's route to a device is judged separately:

* A failed test counts until the next test, or until the device's parameters change.
* A failed start or monitor counts until a later one succeeds on that node, or a later test passes there.
* A later fencing with the device ends either, unless the test has failed only for another target.
"""

from __future__ import annotations

from collections.abc import Iterable

from lxml.etree import _Element as Element

from ha.cib.language.history import LAST_FAILURE
from ha.cib.language.node_names import node_key
from ha.crm.model.history import call_id, changed_s, shows_failure
from ha.pe.core.status.failcounts import base_name
from ha.stonith.model.device import Device
from ha.stonith.model.device_test import definition
from ha.stonith.msg import DeviceDrill, FenceEvent

_CALLS = ("start", "monitor")
"""The operations of a fence device that call its agent."""


class DeviceEvidence:
    """The latest results of each device on each node."""

    def __init__(self, cib: Element, drills: Iterable[DeviceDrill], fencings: Iterable[FenceEvent]) -> None:
        self._fencings = [each for each in fencings if each.state == "success"]
        self._drills = {(each.device, each.node): each for each in drills}
        self._found = {
            (each.device, each.definition, check.target)
            for each in self._drills.values()
            for check in each.checks
            if check.ok
        }
        self._histories: dict[tuple[str, str], list[dict[str, str]]] = {}
        for state in cib.iterfind("status/node_state"):
            for history in state.iterfind("lrm/lrm_resources/lrm_resource[@class='stonith']"):
                key = (base_name(history.get("id", "")), node_key(state.get("uname", "")))
                entries = ({str(name): str(value) for name, value in op.items()} for op in history.iter("lrm_rsc_op"))
                self._histories[key] = [each for each in entries if each.get("operation") in _CALLS]

    def has_found(self, device: Device, target: str) -> bool:
        """Return True if a test has found the target among those of the device."""
        return (device.id, definition(device), target) in self._found

    def failure(self, device: Device, node: str, target: str, *, needs_list: bool) -> str | None:
        """Return why `node` cannot fence the target with the device, "" if it is known to work, or else None.

        `needs_list` is True if stonithd uses the device only after it has listed its targets.
        """
        drill = self._drills.get((device.id, node))
        if drill is not None and drill.definition != definition(device):
            drill = None
        for check in drill.checks if drill else ():
            is_relevant = check.target == target if check.target else (check.action == "monitor" or needs_list)
            if is_relevant and not check.ok:
                assert drill is not None
                if self._has_fenced(device, drill.at_s, check.target):
                    continue
                return f"the last test of {device.id} from {node} failed: {check.reason}"
        entries = self._histories.get((device.id, node), [])
        failed = next((each for each in entries if each["id"].endswith(LAST_FAILURE) and shows_failure(each)), None)
        successes = [each for each in entries if (each.get("op-status"), each.get("rc-code")) == ("0", "0")]
        if failed is None:
            return "" if drill or successes else None
        is_over = any(call_id(each) > call_id(failed) for each in successes)
        if (
            is_over
            or (drill is not None and drill.at_s > changed_s(failed))
            or self._has_fenced(device, changed_s(failed))
        ):
            return ""
        return f"the {failed['operation']} of {device.id} has failed on {node}"

    def _has_fenced(self, device: Device, after_s: int, target: str = "") -> bool:
        """Return True if the device has fenced the target, or any node for "", after that time."""
        return any(
            device.id in each.device.split(",") and each.at_s > after_s and target in ("", each.target)
            for each in self._fencings
        )
