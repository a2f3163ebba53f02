# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds fence device parameters that are ignored, and missing prerequisites of fence_scsi and fence_mpath."""

from __future__ import annotations

import hashlib
import re
import shutil
from collections.abc import Collection, Iterator

from lxml import etree

from ha.client.problems import Problem, warning
from ha.pe.model.document import lxml_tree
from ha.runner.places import SYSTEM_PATH
from ha.stonith.io.scsi_keys import FENCE_SCSI
from ha.stonith.model.configuration import Configuration, parse_configuration
from ha.stonith.model.device import AgentCapabilities, Device
from ha.stonith.model.shared_outlets import map_remedy, shared_outlets

FENCE_MPATH = "fence_mpath"
_SG3, _MULTIPATH = "sg3-utils (RHEL and SLES: sg3_utils)", "multipath-tools (RHEL: device-mapper-multipath)"
PROGRAMS = {
    FENCE_SCSI: (
        ("sg_persist_path", "/usr/bin/sg_persist", _SG3),
        ("sg_turs_path", "/usr/bin/sg_turs", _SG3),
    ),
    FENCE_MPATH: (("mpathpersist_path", "/usr/sbin/mpathpersist", _MULTIPATH),),
}
"""By agent: the parameter that names a program, its default, and its package."""
RESERVATION_KEY = re.compile(r"[1-9a-f][0-9a-f]{0,15}")
"""Matches a key as mpathpersist prints it. fence_mpath compares keys as text, so no other spelling works."""
SHARED_OUTLET = "shared-outlet"
_USELESS = "can neither fence nor unfence"


def fence_traps(cib: bytes) -> Iterator[Problem]:
    """Yield a warning for each fence device that does not work as its author expects.

    Raises CibError for an invalid CIB.
    """
    configuration = _configuration(cib)
    for device in configuration.devices.values():
        for name in device.ignored_actions:
            risk = "a fence with that action might succeed and switch nothing off"
            advice = "if the agent has its own name for switching off, give it as pcmk_off_action or pcmk_reboot_action"
            remedy = f"{advice}. Remove this one: crm_resource --resource {device.id} --delete-parameter {name}"
            yield _warning(device, name, f"{name}={device.parameters[name]} is ignored, because {risk}", remedy)
        if device.agent in PROGRAMS:
            nodes = sorted(device.host_list or configuration.node_attributes)
            yield from _missing_programs(device)
            yield from _missing_settings(device)
            yield from _bad_keys(device, nodes)
        else:
            yield from _shared_outlets(device, configuration.targets)


def outlets_shared_with(node: str, cib: bytes) -> Iterator[Problem]:
    """Yield the warning of each fence device that gives this node's outlet to another. The node may be new."""
    configuration = _configuration(cib)
    for device in configuration.devices.values():
        yield from _shared_outlets(device, {*configuration.targets, node}, only=node)


def _configuration(cib: bytes) -> Configuration:
    return parse_configuration(etree.tostring(lxml_tree(cib), encoding="unicode"))


def _shared_outlets(device: Device, nodes: Collection[str], only: str = "") -> Iterator[Problem]:
    """Yield a warning if pcmk_host_map gives two nodes the same outlet. If `only` is set, it must be one of them."""
    if shared := [str(each) for each in shared_outlets(device, nodes) if not only or only in each.nodes]:
        text = f"{'; '.join(shared)}, so it can fence neither of them"
        yield _warning(device, SHARED_OUTLET, text, map_remedy(device.id))


def _missing_programs(device: Device) -> Iterator[Problem]:
    for parameter, default, package in PROGRAMS[device.agent]:
        program = (device.parameters.get(parameter, "").split() or [default])[0]
        if shutil.which(program, path=SYSTEM_PATH) is None:
            text = f"{device.agent} needs {program}, which is not installed on this node, so it {_USELESS}"
            yield _warning(device, parameter, text, f"install {package} on every node, or set {parameter}")


def _missing_settings(device: Device) -> Iterator[Problem]:
    if not device.provides_unfencing:
        risk = "no node registers its key, and a fence may succeed without cutting off the disk"
        text = f"{device.agent} lacks the meta attribute provides=unfencing, so {risk}"
        remedy = f"crm_resource --resource {device.id} --meta --set-parameter provides --parameter-value unfencing"
        yield _warning(device, "provides", text, remedy)
    if device.agent == FENCE_MPATH and not device.parameters.get("devices"):
        remedy = f"crm_resource --resource {device.id} --set-parameter devices --parameter-value /dev/mapper/NAME"
        yield _warning(device, "devices", f"fence_mpath lacks the parameter devices, so it {_USELESS}", remedy)


def _bad_keys(device: Device, nodes: list[str]) -> Iterator[Problem]:
    keys = {node: _key(device, node) for node in nodes}
    remedy = "remove the parameters key and key_value, so that each node gets a key of its own"
    if device.agent == FENCE_MPATH:
        remedy = "map each node to the reservation_key of its multipath.conf, without 0x: pcmk_host_map=NODE:KEY;..."
        if invalid := [node for node, key in keys.items() if not RESERVATION_KEY.fullmatch(key)]:
            rule = "up to 16 lower-case hexadecimal digits, no leading zero"
            text = f"fence_mpath has no valid reservation key for {', '.join(invalid)} ({rule})"
            yield _warning(device, "pcmk_host_map", f"{text}, so a fence succeeds without cutting off the disk", remedy)
    values = list(keys.values())
    if sharing := [node for node, key in keys.items() if values.count(key) > 1]:
        text = f"{device.agent} uses the same reservation key for {', '.join(sharing)}"
        yield _warning(device, "key", f"{text}, so these nodes cannot fence each other", remedy)


def _warning(device: Device, setting: str, text: str, remedy: str) -> Problem:
    return warning("fence-device-setting", [device.id, setting], f"fence device {device.id}: {text}", remedy)


def _key(device: Device, node: str) -> str:
    """Return the part of the node's reservation key that tells it from other nodes."""
    if key := device.parameters.get("key"):
        return key
    if device.agent == FENCE_MPATH:
        return device.outlet(node, AgentCapabilities())
    if device.parameters.get("key_value") == "hash":
        return hashlib.md5(node.encode(), usedforsecurity=False).hexdigest()[:4]
    return node
