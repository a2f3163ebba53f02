# SPDX-License-Identifier: GPL-2.0-or-later
"""Run a resource agent directly from crm_resource, and report the result as text and XML."""

from __future__ import annotations

import os
import signal
import subprocess
import tempfile
from collections.abc import Mapping, Sequence
from typing import IO

from lxml import etree
from msgspec import Struct

from ha.cib.language.xml_text import as_xml
from ha.cli.compat.crm_resource.session import CommandError
from ha.cli.render.api_form import installed_form
from ha.cli.render.operation_words import rc_in_xml, status_words
from ha.client.exit_codes import Exit
from ha.lib.escaping import printable, printable_lines
from ha.lrm.msg import Resource as Agent
from ha.pe.view import RC_WORDS

MAX_OUTPUT_BYTES = 1_000_000
EXIT_REASON = "ocf-exit-reason:"
COMPLETE, TIMED_OUT, KILLED = 0, 2, 4


class Outcome(Struct, frozen=True):
    code: int
    reason: str
    stdout: str
    stderr: str
    execution: int = COMPLETE
    """Pacemaker's execution status."""


def execute(command: Sequence[str], environment: Mapping[str, str], timeout_s: float) -> Outcome:
    """Run an agent to its end or its timeout. Raises CommandError if it cannot be started.

    The output goes to files: a service that the agent starts may keep a pipe open for ever.
    """
    with tempfile.TemporaryFile() as out, tempfile.TemporaryFile() as err:
        try:
            agent = subprocess.Popen(
                command, env=dict(environment), stdin=subprocess.DEVNULL, stdout=out, stderr=err, start_new_session=True
            )
        except OSError as error:
            raise CommandError(Exit.NOT_INSTALLED, f"{command[0]} cannot be run: {error.strerror}") from error
        try:
            code = agent.wait(timeout_s)
        except subprocess.TimeoutExpired:
            os.killpg(agent.pid, signal.SIGKILL)
            agent.wait()
            reason = f"{command[0]} was not done after {timeout_s:g} s and was killed"
            return Outcome(Exit.ERROR, reason, _text(out), _text(err), TIMED_OUT)
        stdout, stderr = _text(out), _text(err)
    if code < 0:
        return Outcome(Exit.ERROR, f"{command[0]} was ended by signal {-code}", stdout, stderr, KILLED)
    reasons = [line.removeprefix(EXIT_REASON) for line in stderr.splitlines() if line.startswith(EXIT_REASON)]
    return Outcome(code, reasons[-1] if reasons else "", stdout, stderr)


def _text(file: IO[bytes]) -> str:
    file.seek(0)
    return file.read(MAX_OUTPUT_BYTES).decode(errors="replace")


def report_lines(action: str, resource: str | None, agent: Agent, outcome: Outcome) -> list[str]:
    """Return the result in a sentence, followed by the agent's output."""
    name = ":".join(part for part in (agent.agent_class, agent.provider, agent.agent_type) if part)
    about = f" for {resource}" if resource else ""
    meaning = RC_WORDS.get(outcome.code, "unknown") + (f": {outcome.reason}" if outcome.reason else "")
    output = [line for text in (outcome.stdout, outcome.stderr) for line in printable_lines(text).splitlines()]
    return [printable(f"Operation {action}{about} ({name}) returned {outcome.code} ({meaning})"), *output]


def report_element(
    action: str, resource: str | None, agent: Agent, overrides: Mapping[str, str], outcome: Outcome
) -> etree._Element:
    """Return the <resource-agent-action> element that pcs parses."""
    rsc = {"rsc": resource} if resource else {}
    provider = {"provider": agent.provider} if agent.provider else {}
    named = {"action": action, "class": agent.agent_class, "type": agent.agent_type, **provider, **rsc}
    element = etree.Element("resource-agent-action", named)
    listed = etree.SubElement(element, "overrides")
    for name, value in overrides.items():
        etree.SubElement(listed, "override", {"name": as_xml(name), "value": as_xml(value), **rsc})
    form = installed_form()
    status = etree.SubElement(element, "agent-status", {
        "code": str(int(outcome.code)), "message": rc_in_xml(outcome.code, form),
        "execution_code": str(outcome.execution), "execution_message": status_words(outcome.execution, form),
    })  # fmt: skip
    if outcome.reason:
        status.set("reason", as_xml(outcome.reason))
    if outcome.stdout or outcome.stderr:
        command = etree.SubElement(element, "command", code=str(int(outcome.code)))
        for source, text in (("stdout", outcome.stdout), ("stderr", outcome.stderr)):
            if text:
                etree.SubElement(command, "output", source=source).text = as_xml(text)
    return element
