# SPDX-License-Identifier: GPL-2.0-or-later
"""Which parameters of an agent are reloadable or private, according to its metadata.

Both OCF 1.1 and OCF 1.0 are read. In OCF 1.0, a parameter with unique="0" is reloadable.
"""

from __future__ import annotations

from typing import NamedTuple

from ha.cib.language.parse import parse_metadata
from ha.cib.language.refusal import Refusal
from ha.cib.language.values import boolean
from ha.crm.core.member.context import Context
from ha.crm.msg import AgentTraits
from ha.lrm.msg import AgentChanged, GetMetadata, Metadata, OperationResult, RunOperation

MAX_METADATA_BYTES = 1024 * 1024


class Agent(NamedTuple):
    agent_class: str
    provider: str
    agent_type: str


def agent_of(operation: RunOperation | OperationResult) -> Agent:
    resource = operation.resource
    return Agent(resource.agent_class, resource.provider, resource.agent_type)


class MetadataCache:
    """Fetches each agent's metadata from lrmd once, and again when the agent's file changes."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._known: dict[Agent, AgentTraits | None] = {}
        self._requested: dict[str, Agent] = {}

    def has(self, agent: Agent) -> bool:
        """Return True if lrmd has answered for this agent, even if the metadata was invalid."""
        return agent in self._known

    def get(self, agent: Agent) -> AgentTraits | None:
        return self._known.get(agent)

    def load(self, agent: Agent) -> None:
        """Request the agent's metadata, unless it is known, already requested, or that of a fence agent."""
        if agent not in self._known and agent not in self._requested.values() and agent.agent_class != "stonith":
            self._request(self._context.new_request_id(), agent)

    def resend(self) -> None:
        for request_id, agent in list(self._requested.items()):
            self._request(request_id, agent)

    def on_metadata(self, message: Metadata) -> None:
        if (agent := self._requested.pop(message.request_id, None)) is not None:
            self._known[agent] = read_metadata(message.xml) if message.rc == 0 else None

    def on_agent_changed(self, message: AgentChanged) -> None:
        if (agent := Agent(message.agent_class, message.provider, message.agent_type)) in self._known:
            self._request(self._context.new_request_id(), agent)

    def _request(self, request_id: str, agent: Agent) -> None:
        self._requested[request_id] = agent
        self._context.send_to_worker("lrmd", GetMetadata(request_id=request_id, **agent._asdict()))


def read_metadata(text: str) -> AgentTraits | None:
    """Parse the metadata of an agent. Return None if it is invalid; the history then gets only op-digest."""
    data = text.encode()
    if len(data) > MAX_METADATA_BYTES:
        return None
    try:
        root = parse_metadata(data)
    except Refusal:
        return None
    parameters = root.findall("parameters/parameter")
    actions = {action.get("name") for action in root.iterfind("actions/action")}
    is_ocf_1_1 = "reload-agent" in actions
    reloadable = [
        p.get("name", "")
        for p in parameters
        if (
            boolean(p.get("reloadable")) if is_ocf_1_1 else p.get("unique") is not None and not boolean(p.get("unique"))
        )
    ]
    return AgentTraits(
        parameters=tuple(sorted(p.get("name", "") for p in parameters)),
        reloadable=tuple(sorted(reloadable)),
        private=tuple(sorted(p.get("name", "") for p in parameters if boolean(p.get("private")))),
        reloads=is_ocf_1_1 or "reload" in actions,
        old_reload=not is_ocf_1_1 and "reload" in actions,
    )
