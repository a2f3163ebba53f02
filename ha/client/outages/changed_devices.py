# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests the fence devices that a change adds or alters, before it is written.

Problem. A typo in the address, the password or the outlets of a node's only fence device ends fencing. The
configuration does not show that.

Rule. A member tests the device with its new parameters, as `ha fencing drill` would. After a failure, a second member
does. The device counts as broken if it fails on both, and its old parameters, if it had any, do better. So the repair
of a device that is out of order is never refused.
"""

from __future__ import annotations

import secrets
import time
from collections.abc import Collection

from ha.cib.language.history import NOT_CONFIGURED
from ha.cib.language.node_names import node_key
from ha.client.drill.trial_actions import VALIDATE, Action, Members
from ha.lib.masking import MASK
from ha.pe import view
from ha.pe.core.configuration.operations import parameters
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.root import Root
from ha.stonith.model.configuration import Configuration
from ha.stonith.model.device import Device

MAX_TESTERS = 2
"""The members that test one device. They take turns, because many devices accept only one session."""
ANSWER_MARGIN_S = 6
"""The wait beyond a test's timeout. lrmd has given the test up by then, so it cannot hold up the device's restart."""
POLL_S = 0.05


def changed_devices(old: Configuration, new: Configuration) -> list[Device]:
    """Return the devices that are new, or that would be called in another way."""
    calls = {name: _calling(device) for name, device in old.devices.items()}
    return [device for name, device in new.devices.items() if calls.get(name) != _calling(device)]


def _calling(device: Device) -> tuple[object, ...]:
    without_delays = {name: value for name, value in device.parameters.items() if not name.startswith("pcmk_delay_")}
    return device.agent, device.sets_with_rules, without_delays


class DeviceTrials:
    """Has members test devices. `present` and `wanted` are the views of the CIBs before and after the change.

    The devices `with_new_secrets` cannot be tested, because a secret is stored only with the change.
    """

    def __init__(self, root: Root, present: Cluster, wanted: Cluster, with_new_secrets: Collection[str]) -> None:
        self._root, self._present, self._with_new_secrets = root, present, with_new_secrets
        self._old, self._new = ({part.xml_id: part for part in view.primitives(x.resources)} for x in (present, wanted))
        self._members = view.present_members(wanted)
        self.gaps: list[str] = []
        """What could not be found out."""

    def failure(self, device: Device) -> str:
        """Return why the change breaks the device, or "" if it is not known to. Raises ClientError."""
        testers = [node for node in self._members if device.may_run_on(node_key(node.name))][:MAX_TESTERS]
        part = self._new.get(device.id)
        if part is None or not testers:
            return ""
        if device.id in self._with_new_secrets or any(MASK in each for each in parameters(part, testers[0]).values()):
            return self._unknown(device, "its new secret is not stored yet")
        failures = []
        for node in testers:
            test = self._test(part, node)
            if test.result == "skipped":
                return self._unknown(device, f"{node.name} does not answer, or runs an earlier release")
            if test.result == "ok":
                return ""
            failures.append(test)
        mildest = min(failures, key=_severity)
        if (old := self._old.get(device.id)) is not None:
            control = self._test(old, self._present.node(mildest.node) or testers[0])
            if control.result == "skipped" or _severity(control) >= _severity(mildest):
                return self._unknown(device, f"the present ones do not pass either ({mildest.reason})")
        return f"{device.id} fails its test with the new parameters: {mildest.reason.rstrip('.')}"

    def _unknown(self, device: Device, reason: str) -> str:
        self.gaps.append(f"could not confirm the new parameters of fence device {device.id}: {reason}")
        return ""

    def _test(self, part: Resource, node: Node) -> Action:
        """Return the result of one test. It is "skipped" if the node runs release 0.5.0, or does not answer."""
        members = Members(self._root, self._present, secrets.token_hex(8), (part.xml_id,))
        deadline = time.monotonic() + members.begin_validation(part, node) + ANSWER_MARGIN_S
        while time.monotonic() < deadline and node.name not in members.gaps:
            time.sleep(POLL_S)
            if result := next((each for each in members.fetch() if each.action == VALIDATE), None):
                return result
        return Action(VALIDATE, part.xml_id, node.name, "skipped")


def _severity(test: Action) -> int:
    """Return 0 for a test that has passed, 1 if it has failed for some target, and 2 if it has failed for all."""
    if test.result == "ok":
        return 0
    return 1 if test.exit_code == NOT_CONFIGURED else 2
