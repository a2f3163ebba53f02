# SPDX-License-Identifier: GPL-2.0-or-later
"""The language of a scenario's steps: one instruction a line, and an empty line between two steps."""

from __future__ import annotations

import re
from dataclasses import dataclass

HOST = r"[nr]\d"
HOSTS = rf"{HOST}(?: {HOST})*"
DAEMONS = ("controller", "fencer", "executor", "attrd", "cib", "scheduler", "corosync", "remoted")
GRAMMAR = {
    "command": rf"({HOST})([$?]) (.+)",
    "behave": rf"agent (\S+) (\S+)(?: on ({HOST}))?: (.+)",
    "kill": rf"kill (\S+) on ({HOST})",
    "crash": rf"crash ({'|'.join(DAEMONS)}) on ({HOST})",
    "power_off": rf"power off ({HOSTS})",
    "start": rf"start ({HOSTS})",
    "stop": rf"stop ({HOSTS})",
    "begin_to_stop": rf"begin to stop ({HOSTS})",
    "isolate": rf"isolate ({HOSTS})",
    "cut": rf"cut ({HOST}) from ({HOSTS})",
    "heal": r"heal",
    "observe": rf"observe from ({HOST})",
    "sleep": r"sleep ([\d.]+)",
    "wait_for_call": r"wait for (?:(\d+) times )?(.+)",
    "wait_for_fact": r"wait until (.+)",
    "look": r"look",
    "order": r"order of (.+)",
    "overlap": r"overlap of (.+)",
    "time": r"time from (.+) to (.+): ([\d.]+) to ([\d.]+) s",
    "configure": r"configure",
}
"""The pattern of each instruction, by the name of the player's method that carries it out."""


class ScenarioError(ValueError):
    """A scenario's file is invalid."""


@dataclass(frozen=True)
class Instruction:
    line: str
    verb: str
    arguments: tuple[str, ...]


Step = tuple[Instruction, ...]


def parse_steps(text: str) -> list[Step]:
    """Return the steps of a script. Lines that begin with # are comments. Raises ScenarioError."""
    paragraphs = (map(str.strip, paragraph.splitlines()) for paragraph in re.split(r"\n\s*\n", text))
    steps = (tuple(_instruction(line) for line in lines if line and line[0] != "#") for lines in paragraphs)
    return [step for step in steps if step]


def _instruction(line: str) -> Instruction:
    for verb, pattern in GRAMMAR.items():
        if found := re.fullmatch(pattern, line):
            return Instruction(line, verb, found.groups(""))
    raise ScenarioError(f"invalid instruction {line!r}: see tests/twins/README.md")
