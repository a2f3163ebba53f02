# SPDX-License-Identifier: GPL-2.0-or-later
"""Masks a resource's secrets in what its agent printed on a remote node.

pacemaker-remoted reads the values of `lrm://` from its own files, so connectd cannot search for them. The output of
such a resource is therefore withheld. The agent's metadata is that of this node's copy, which lrmd reads.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from ha.lib.machine import Local, Outbox
from ha.lib.masking import STORED, mask_output, secrets_in
from ha.lrm.model.metadata import secret_parameters
from ha.lrm.msg import GetMetadata, Metadata, Resource
from ha.remote.model.protocol import Executed

WITHHELD = "the agent's message is withheld, because it may contain a stored secret; see the log of the remote node"
_FROM_THE_CLUSTER = ("CRM_meta_", "crm_feature_set", "OCF_CHECK_LEVEL")


class AgentSecrets:
    def __init__(self, outbox: Outbox, lrmd: Local) -> None:
        self._outbox = outbox
        self._lrmd = lrmd
        self._declared: dict[str, frozenset[str]] = {}
        """The secret parameters of each agent, by `_key`."""

    def prepare(self, agent: Resource, parameters: Mapping[str, str]) -> None:
        """Ask lrmd for the agent's metadata before an operation, unless the resource has no parameters."""
        if agent.agent_class == "ocf" and _own(parameters):
            request = GetMetadata(
                request_id=_key(agent), agent_class="ocf", provider=agent.provider, agent_type=agent.agent_type
            )
            self._outbox.send(self._lrmd, request)

    def on_metadata(self, message: Metadata) -> None:
        self._declared[message.request_id] = secret_parameters(message.xml)

    def masked(self, agent: Resource, parameters: Mapping[str, str], result: Executed) -> tuple[str, str]:
        """Return the exit reason and the output, masked. Until lrmd has answered, all values are secret."""
        reason, output = result.exit_reason, result.output
        if not reason and not output:
            return "", ""
        if STORED in parameters.values():
            # The daemon writes the reason itself unless the agent has exited.
            reason, output = WITHHELD if reason and result.status == "done" else reason, ""
        unknown: Collection[str] = _own(parameters) if agent.agent_class == "ocf" else ()
        secrets = secrets_in(parameters.items(), self._declared.get(_key(agent), unknown))
        return mask_output(reason, secrets), mask_output(output, secrets)


def _key(agent: Resource) -> str:
    return f"{agent.agent_class}:{agent.provider}:{agent.agent_type}"


def _own(parameters: Mapping[str, str]) -> list[str]:
    return [name for name in parameters if not name.startswith(_FROM_THE_CLUSTER)]
