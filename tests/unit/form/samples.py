# SPDX-License-Identifier: GPL-2.0-or-later
"""Merges YAML text into CIBs, with a few made-up agents."""

import copy
from pathlib import Path
from textwrap import dedent

import pytest
from lxml import etree
from msgspec.structs import replace

from ha.cib.language.parse import parse
from ha.config.agents import Agent, Catalog
from ha.config.form.merging import merge
from ha.config.form.mistakes import FormError
from ha.config.form.reading import read_form

EVERYTHING = Path(__file__).with_name("everything.yaml").read_text(encoding="utf-8")
_BASIC = '<action name="start" timeout="60"/><action name="stop" timeout="20s"/>'
ACTIONS = {
    Agent("ocf", "heartbeat", "IPaddr2"): f'{_BASIC}<action name="monitor" interval="10s" timeout="20s"/>',
    Agent("ocf", "acme", "pg"): f"""{_BASIC}<action name="promote" timeout="90s"/><action name="notify" timeout="5s"/>
        <action name="monitor" interval="1h" timeout="5min" depth="10"/>
        <action name="monitor" interval="15s" timeout="25s" role="Master"/>
        <action name="monitor" interval="16s" timeout="20s" role="Slave"/>""",
}


class _Agents:
    def installed(self, agent_class):
        return [agent for agent in ACTIONS if agent.agent_class == agent_class]

    def has(self, agent):
        return agent in ACTIONS

    def script(self, agent):
        return ""

    def stop_limit_ms(self, agent):
        return None

    def command_to_disable(self, agent):
        return ""

    def metadata_xml(self, agent):
        return f"<resource-agent><actions>{ACTIONS[agent]}</actions></resource-agent>"


def cib_of(sections=""):
    return parse(
        f'<cib admin_epoch="0" epoch="1" num_updates="0"><configuration>{sections}</configuration><status/></cib>'
    )


def merged(text, cib=None, *, is_partial=False):
    form = replace(read_form(dedent(text).encode(), "c.yaml"), is_partial=is_partial)
    return merge(form, cib_of() if cib is None else cib, Catalog(_Agents()))


def applied(text, cib=None, *, is_partial=False):
    """Return a copy of the CIB with the YAML text applied."""
    result = cib_of() if cib is None else copy.deepcopy(cib)
    result.replace(result[0], merged(text, cib, is_partial=is_partial).configuration)
    return result


def as_written(text):
    """Return a new CIB that has only what the YAML text says, without any advice."""
    return cib_of("".join(map(xml, merge(read_form(dedent(text).encode(), "c.yaml"), cib_of()).configuration)))


def refusal(text, cib=None):
    with pytest.raises(FormError) as caught:
        merged(text, cib)
    return str(caught.value)


def xml(element):
    return etree.tostring(element, encoding="unicode")
