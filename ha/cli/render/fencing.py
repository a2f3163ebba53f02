# SPDX-License-Identifier: GPL-2.0-or-later
"""Print the fencing status, which shows whether each node can be fenced, as text, XML or JSON."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator, Sequence

import msgspec
from lxml import etree
from msgspec.structs import replace

from ha.cib.language.xml_text import as_xml, yes_no
from ha.cli.render import terminal
from ha.cli.render.terminal import Styled
from ha.cli.render.xml_result import XmlResult
from ha.client.fence_state.document import as_document, nodes_by_obstacle
from ha.client.fence_state.sbd_slots import unchecked_slots
from ha.client.rehearsal.model import Survival
from ha.stonith.msg import DeviceDrill, FencingStatus, NodeFencing

WATCHDOG = "watchdog"
"""The pseudo-device for a node's own watchdog. It is not tested; the node only reports that it is active."""


def narrowed(answer: FencingStatus, device: str) -> FencingStatus:
    """Return the part of the status that concerns one device, or all of it for ""."""
    if not device:
        return answer
    return replace(
        answer,
        nodes=[node for node in answer.nodes if any(device in level for level in node.levels)],
        drills=[drill for drill in answer.drills if drill.device == device],
        findings=[finding for finding in answer.findings if finding.device == device],
    )


def moment(at_s: int) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(at_s))


def show(answer: FencingStatus, now_s: float, survivals: Sequence[Survival] = ()) -> None:
    """Print the status for people."""
    if answer.disarmed_until_s:
        terminal.line(Styled(f"*** Fencing is DISARMED until {moment(answer.disarmed_until_s)} ***", "bad"))
        terminal.line()
    terminal.table(("NODE", "LEVEL", "DEVICES", "LAST GOOD TEST", "TAKES"), _rows(answer, now_s))
    terminal.line()
    for target in answer.held:
        terminal.line(
            f"fencing-mass-limit holds back the fencing of {target}; to fence it now: ha fencing fence {target}"
        )
    for sentence in (*_power_off_lines(answer), *_lease_lines(answer), *_survival_lines(survivals)):
        terminal.line(sentence)
    for slot in unchecked_slots(answer):
        terminal.line(f"{slot.text}.")
    if not answer.findings:
        terminal.line(Styled("Every node can be fenced, as far as a test without switching can show.", "good"))
        return
    terminal.heading("Problems:")
    for finding in answer.findings:
        terminal.line(Styled(f"- {finding.what}", "bad"), indent=2)
        terminal.line(finding.remedy, indent=6, hang=0)


def _power_off_lines(answer: FencingStatus) -> Iterator[str]:
    others = {node: each for node, each in answer.power_off_detection.items() if node not in answer.power_off_limits}
    for obstacle, nodes in nodes_by_obstacle(others).items():
        names = ", ".join(nodes)
        state = f"not active for {names}: {obstacle}" if obstacle else f"active for {names}"
        yield f"Power-off detection is {state}."
    for limit, nodes in nodes_by_obstacle(answer.power_off_limits).items():
        yield f"Power-off detection will seldom help for {', '.join(nodes)}: {limit}."


def _lease_lines(answer: FencingStatus) -> Iterator[str]:
    for obstacle, nodes in nodes_by_obstacle(answer.sbd_lease_obstacles).items():
        names = ", ".join(nodes)
        if obstacle:
            yield f"sbd has no lease on {names}, so a loss of the disk causes a reset: {obstacle}."
            continue
        takes = f"A fencing takes {max(answer.sbd_lease_waits[node] for node in nodes) / 1000:.0f} s."
        if unnamed := ", ".join(node for node in nodes if node not in answer.sbd_slots):
            yield (
                f"sbd has a lease on {names}. A loss of the disk still resets {unnamed} if sbd runs there under "
                f"another name than the node's, which is not known. {takes}"
            )
        else:
            yield f"sbd has a lease on {names}, so a loss of the disk resets no node. {takes}"


def _survival_lines(survivals: Sequence[Survival]) -> Iterator[str]:
    for each in survivals:
        if each.keeps_resources:
            yield f"If {each.node} loses {each.peer}, it keeps its resources, also while the fencing fails."
        else:
            yield (
                f"If {each.node} loses {each.peer} and cannot fence it, no-quorum-policy applies, because "
                f"{each.node} has a watchdog, or a fence device that is not known to end the machine."
            )
    waiting = [each for each in survivals if each.race_delay_ms]
    for each in waiting[:1]:
        delay = f"{each.race_delay_ms / 1000:g} s"
        if len(waiting) > 1:
            yield f"No fixed delay favours a node, so the one that is not the DC fences {delay} later."
        else:
            yield f"The fixed delay that favours {each.peer} is short, so {each.node} waits {delay} more."


def _rows(answer: FencingStatus, now_s: float) -> Iterator[tuple[str | Styled, ...]]:
    for node in answer.nodes:
        for number, level in enumerate(node.levels, 1):
            drills = [drill for drill in answer.drills if drill.device in level]
            tested, takes = _proved(level, drills, node.node, now_s), _takes(node, level, drills)
            if level == [WATCHDOG]:
                tested, takes = "its watchdog is active", f"{answer.watchdogs.get(node.node, 0) / 1000:.0f} s"
            if failure := _setup_failure(answer, node.node, level):
                tested = Styled(f"FAILED: {failure}", "bad")
            yield node.node if number == 1 else "", str(number), " + ".join(level), tested, takes
        if not node.levels:
            yield node.node, "-", Styled("none", "bad"), "never", ""


def _setup_failure(answer: FencingStatus, node: str, level: Sequence[str]) -> str:
    """Return in a few words why sbd or a map keeps this level from fencing the node, or ""."""
    findings = [each for each in answer.findings if each.node == node and each.device in level]
    if any(each.shared_outlet for each in findings):
        return "shared outlet"
    if any(each.sbd == "missing" for each in findings):
        return "no sbd daemon"
    if any(each.sbd == "unknown" for each in findings):
        return "no report of sbd"
    return "wrong sbd slot" if any(each.wrong_slot for each in findings) else ""


def proved_s(level: Sequence[str], drills: Sequence[DeviceDrill], target: str) -> int:
    """Return the Unix time at which all devices of a level had last passed a test by a node other than `target`.

    Return 0 if a device has never passed such a test, or fails it now.
    """
    moments = []
    for device in level:
        well = [d.proved_at_s for d in drills if d.device == device and d.ok and d.node != target]
        moments.append(max(well, default=0))
    return min(moments, default=0)


def _proved(level: Sequence[str], drills: Sequence[DeviceDrill], target: str, now_s: float) -> str | Styled:
    at_s = proved_s(level, drills, target)
    if at_s:
        return f"{moment(at_s)} ({_ago(now_s - at_s)})"
    failed = any(drill.device in level and not drill.ok for drill in drills)
    return Styled("FAILED" if failed else "never", "bad")


def _ago(seconds: float) -> str:
    for size, unit in ((86_400, "d"), (3_600, "h"), (60, "min")):
        if seconds >= size:
            return f"{int(seconds // size)} {unit}"
    return f"{max(0, int(seconds))} s"


def _takes(node: NodeFencing, level: Sequence[str], drills: Sequence[DeviceDrill]) -> str:
    """Return a table cell with the durations of the last real fencing and of the slowest device test."""
    longest = max((drill.exec_ms for drill in drills), default=0)
    words = [f"drill {longest / 1000:.1f} s"] if drills else []
    last = node.last_fence
    if last is not None and last.state == "success" and set(last.device.split(",")) == set(level):
        words.insert(0, f"fence {last.exec_ms / 1000:.1f} s")
    return ", ".join(words)


def as_json(answer: FencingStatus, survivals: Sequence[Survival] = ()) -> str:
    more = {"survivors": msgspec.to_builtins(survivals)} if survivals else {}
    return json.dumps(as_document(answer) | more, indent=2)


def result_as_xml(answer: FencingStatus, request: Sequence[str], code: int) -> str:
    result = XmlResult(request)
    attributes = {
        "enabled": yes_no(answer.enabled), "armed": yes_no(not answer.disarmed_until_s),
        "drill-interval-ms": str(answer.drill_interval_ms),
    }  # fmt: skip
    if answer.disarmed_until_s:
        attributes["disarmed-until"] = str(answer.disarmed_until_s)
    top = etree.SubElement(result.root, "fencing", attributes)
    for node in answer.nodes:
        element = etree.SubElement(top, "node", {"name": node.node, "held": yes_no(node.node in answer.held)})
        if node.node in answer.watchdogs:
            element.set("self-fencing-ms", str(answer.watchdogs[node.node]))
        for number, level in enumerate(node.levels, 1):
            drills = [drill for drill in answer.drills if drill.device in level]
            at_s = 0 if _setup_failure(answer, node.node, level) else proved_s(level, drills, node.node)
            entry = etree.SubElement(element, "level", {"index": str(number), "proved-at": str(at_s)})
            for device in level:
                etree.SubElement(entry, "device", {"id": device})
    for drill in answer.drills:
        element = etree.SubElement(top, "drill", {
            "device": drill.device, "node": drill.node, "at": str(drill.at_s), "ok": yes_no(drill.ok),
            "exec-time-ms": str(drill.exec_ms), "proved-at": str(drill.proved_at_s),
        })  # fmt: skip
        for check in drill.checks:
            found = {
                "action": check.action, "target": check.target, "ok": yes_no(check.ok),
                "reason": as_xml(check.reason), "exec-time-ms": str(check.exec_ms),
            }  # fmt: skip
            etree.SubElement(element, "check", {name: value for name, value in found.items() if value})
    for finding in answer.findings:
        given = {"node": finding.node, "device": finding.device}
        element = etree.SubElement(top, "finding", {name: value for name, value in given.items() if value})
        etree.SubElement(element, "what").text = as_xml(finding.what)
        etree.SubElement(element, "remedy").text = as_xml(finding.remedy)
    return result.finish(code)
