# SPDX-License-Identifier: GPL-2.0-or-later
"""Judges the read-only agent calls of a fence device test.

    call     shows that                          detects
    monitor  agent, network and login work       a dead device, a wrong password
    list     the device has each node's outlet   a missing outlet, an outlet labelled with another node's name
    status   the outlet's state can be read      an outlet that is off although its supposed node is a member

A list can fail or lack an outlet although the device works, so a good status overrules it, unless fencing needs the
list too.

Swapped outlets are detected by their labels, or when one of the two nodes is off. If the device has no labels and both
nodes run, no read-only call can detect the swap: fence one node by hand once.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Collection, Mapping, Sequence

from ha.stonith.model.device import AgentCapabilities, Device, split_outlets
from ha.stonith.model.execution import FenceAgentResult
from ha.stonith.msg import DrillCheck

SAYS_OFF = re.compile(r"\boff\b", re.IGNORECASE)
MAP_REMEDY = "correct pcmk_host_map (or pcmk_host_list) of {device}, then: ha fencing drill {device}"
FIXED_OUTLET_REMEDY = (
    "{device} always switches the same outlet, so name the node on it with pcmk_host_list=NODE, "
    "then: ha fencing drill {device}"
)
REMEDIES = {
    2: "check the options of {device}: stonith_admin --validate --agent {agent} --option NAME=VALUE ...",
    3: "correct login and password of {device}, then: ha fencing drill {device}",
    4: "check the address of {device}, its network and its own power",
    5: "check the address of {device}, its network and its own power; if it is slow, raise pcmk_{action}_timeout",
    10: "give {device} a password (option password, or password_script)",
    11: "give the account that {device} logs in with the right to switch outlets",
}
"""The advice for each exit code that the fence-agents library defines."""
LIBRARY_MESSAGES = {
    "connect/login": "check the address, the login and the password of {device}, then: ha fencing drill {device}",
    "Connection lost": REMEDIES[4],
    "Connection timed out": REMEDIES[5],
    "plug status": "check the login and the password of {device}, and the outlet or machine that it has for the node",
    "find VM UUID": MAP_REMEDY,
    "set login password": REMEDIES[10],
    "correct privileges": REMEDIES[11],
}
"""The same by a part of its last message, because the library itself exits with 1 for all of these."""
OTHER_REMEDY = "try the agent by hand on that node: {agent} --action={action}, with the options of {device}"


def definition(device: Device) -> str:
    """Return a short digest of the device's agent and parameters, which changes when either does."""
    text = repr((device.agent, device.sets_with_rules or sorted(device.parameters.items())))
    return hashlib.sha256(text.encode("utf-8", "surrogateescape")).hexdigest()[:12]


def judge_call(device: Device, action: str, result: FenceAgentResult) -> tuple[str, str]:
    """Return the reason for a failed agent call and the remedy, or ("", "") if it succeeded."""
    if result.ok:
        return "", ""
    if result.fate == "not installed":
        return result.reason, f"install {device.agent} on that node"
    if result.fate == "no secrets":
        return result.reason, "on a node that has the secret, run: cibsecret sync"
    template = REMEDIES[5] if result.fate == "timeout" else _remedy(result)
    return result.reason, template.format(device=device.id, agent=device.agent, action=action)


def _remedy(result: FenceAgentResult) -> str:
    by_message = (remedy for message, remedy in LIBRARY_MESSAGES.items() if message in result.reason)
    return REMEDIES.get(result.rc) or next(by_message, OTHER_REMEDY)


def outlets(output: str) -> dict[str, str]:
    """Parse the output of the action `list` into the label of each outlet, in lower case. A missing label is ""."""
    found: dict[str, str] = {}
    for line in output.splitlines():
        port, _, label = line.replace("|", ",").partition(",")
        if port.strip():
            found[port.strip().lower()] = label.partition(",")[0].strip().lower()
    return found


def takes_outlet(device: Device, metadata: AgentCapabilities) -> bool:
    """Return True if the agent is given an outlet. An agent for a single machine's management board is not."""
    return bool(device.host_argument(metadata))


def judge_list(
    device: Device, metadata: AgentCapabilities, output: str, targets: Collection[str], nodes: Collection[str]
) -> list[DrillCheck]:
    """Return one check for each target: its outlet must be in the device's list, and no label may contradict it.

    An empty list gives no checks, because some agents support the action but print nothing.
    """
    listed, remedy = outlets(output), mapping_remedy(device, metadata)
    checks = []
    for target in sorted(targets) if listed else ():
        mapped = split_outlets(device.outlet(target, metadata))
        reason = _contradiction(target, mapped, listed, nodes)
        checks.append(DrillCheck("list", not reason, target, reason, remedy if reason else ""))
    return checks


def mapping_remedy(device: Device, metadata: AgentCapabilities) -> str:
    return (FIXED_OUTLET_REMEDY if device.fixed_outlet(metadata) else MAP_REMEDY).format(device=device.id)


def lacks_outlet(device: Device, metadata: AgentCapabilities, output: str, target: str, nodes: Collection[str]) -> bool:
    """Return True if all that is wrong is an outlet missing from the list, which a UUID or an inventory path is too."""
    listed, mapped = outlets(output), split_outlets(device.outlet(target, metadata))
    return bool(_unlisted(mapped, listed)) and not _foreign(target, mapped, listed, nodes)


def _unlisted(mapped: Sequence[str], listed: Mapping[str, str]) -> list[str]:
    return [outlet for outlet in mapped if outlet not in listed and outlet not in listed.values()]


def _foreign(target: str, mapped: Sequence[str], listed: Mapping[str, str], nodes: Collection[str]) -> list[str]:
    return [outlet for outlet in mapped if listed.get(outlet, target) != target and listed[outlet] in nodes]


def _contradiction(target: str, mapped: Sequence[str], listed: Mapping[str, str], nodes: Collection[str]) -> str:
    """Return how the list contradicts the target's outlets, or ""."""
    start = f"{target} is mapped to outlet"
    if foreign := _foreign(target, mapped, listed, nodes):
        return f"{start} {foreign[0]}, which is labelled {listed[foreign[0]]}: are they swapped?"
    if unlisted := _unlisted(mapped, listed):
        return f"{start} {unlisted[0]}, which the device does not have"
    own = {port: label for port, label in listed.items() if target in (port, label)}
    if own and not {*own, *own.values()}.intersection(mapped):
        return f"{start} {','.join(mapped)}, but outlet {next(iter(own))} is labelled {target}: are they swapped?"
    return ""


def reports_off(result: FenceAgentResult) -> bool:
    """Return True if a `status` call has answered "off".

    Invalid arguments have the same exit code, so an agent that prints anything must print that word.
    """
    says_off = result.printed_nothing or SAYS_OFF.search(f"{result.output} {result.reason}") is not None
    return result.shows_power_off and says_off


def judge_status(
    device: Device, metadata: AgentCapabilities, target: str, result: FenceAgentResult, *, is_member: bool
) -> DrillCheck:
    """Return the check for a `status` call. It fails if the call does, or if the outlet of a member is off."""
    reason, remedy = judge_call(device, "status", result)
    if reports_off(result):
        outlet = device.outlet(target, metadata)
        reason = f"outlet {outlet} is off, but {target} is running, so the mapping is wrong" if is_member else ""
        remedy = MAP_REMEDY.format(device=device.id) if reason else ""
    return DrillCheck("status", not reason, target, reason, remedy, result.exec_ms)


def describe_failure(check: DrillCheck) -> str:
    """Return the action of a failed check and its reason, as in "status of n2: login denied"."""
    subject = f"status of {check.target}" if check.target and check.action == "status" else check.action
    return f"{subject}: {check.reason}"
