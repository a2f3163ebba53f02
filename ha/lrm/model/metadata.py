# SPDX-License-Identifier: GPL-2.0-or-later
"""Generates OCF metadata for agents that have none: from an init script's LSB header, or from a fixed template.

It also reads which parameters an agent's own metadata declares secret.

Sources: OCF Resource Agent API 1.1; LSB 5.0, chapter 22.3.
"""

from __future__ import annotations

from html import escape

from ha.cib.language.parse import parse_metadata
from ha.cib.language.refusal import Refusal
from ha.cib.language.xml_text import quoteattr
from ha.lib.masking import declared_secret

LSB_BEGIN = "### BEGIN INIT INFO"
LSB_END = "### END INIT INFO"
MAX_LSB_HEADER_LINES = 100
HEARTBEAT_ARGUMENTS = 5
SCRIPT_ACTIONS = (
    '<action name="start" timeout="15s"/><action name="stop" timeout="15s"/>'
    '<action name="status" timeout="15s"/><action name="monitor" timeout="15s" interval="15s"/>'
)


def secret_parameters(xml: str) -> frozenset[str]:
    """Return the parameters that an agent's metadata declares secret. Missing or invalid metadata declares none."""
    try:
        return declared_secret(parse_metadata(xml.encode()))
    except Refusal:
        return frozenset()


def lsb_header(script: str) -> dict[str, str]:
    """Return the keywords of the script's LSB header, such as Provides, with their values. Empty without a header."""
    keywords: dict[str, str] = {}
    last = ""
    inside = False
    for line in script.splitlines()[:MAX_LSB_HEADER_LINES]:
        if line.startswith(LSB_BEGIN):
            inside = True
        elif line.startswith(LSB_END):
            break
        elif inside and (line.startswith(("#  ", "#\t")) and last == "Description"):
            keywords[last] += " " + line[1:].strip()
        elif inside and line.startswith("# ") and ":" in line:
            last, _, value = line[2:].partition(":")
            keywords[last] = value.strip()
    return keywords


def lsb_metadata(name: str, script: str) -> str:
    header = lsb_header(script)
    short = header.get("Short-Description", f"init script {name}")
    long = header.get("Description", short)
    wants = "".join(
        f"<!-- {keyword}: {escape(header[keyword], quote=False).replace('--', '- -')} -->"
        for keyword in ("Provides", "Required-Start", "Required-Stop", "Default-Start", "Default-Stop")
        if keyword in header
    )
    return document(name, short, long, parameters="", wants=wants)


def heartbeat_metadata(name: str) -> str:
    parameters = "".join(
        f'<parameter name="{number}" unique="0"><longdesc lang="en">Argument {number} of the script, before the '
        f'action.</longdesc><shortdesc lang="en">argument {number}</shortdesc><content type="string" default=""/>'
        "</parameter>"
        for number in range(1, HEARTBEAT_ARGUMENTS + 1)
    )
    return document(name, f"heartbeat script {name}", f"Heartbeat resource script {name}", parameters=parameters)


def document(
    name: str, short: str, long: str, *, parameters: str, wants: str = "", actions: str = SCRIPT_ACTIONS
) -> str:
    return (
        '<?xml version="1.0"?>'
        f'<resource-agent name={quoteattr(name)} version="1.0"><version>1.1</version>'
        f'<longdesc lang="en">{escape(long, quote=False)}</longdesc>'
        f'<shortdesc lang="en">{escape(short, quote=False)}</shortdesc>'
        f"<parameters>{parameters}</parameters><actions>"
        f'{actions}<action name="meta-data" timeout="5s"/></actions>{wants}</resource-agent>'
    )
