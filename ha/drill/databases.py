# SPDX-License-Identifier: GPL-2.0-or-later
"""Repeats the examination of `ha-postgresql setup` for this node's server."""

from __future__ import annotations

from collections.abc import Callable

from ha.drill.keys import Keys
from ha.drill.model import Plan, ServerFacts, ServerQuestion
from ha.drill.programs import MAX_REASON_LENGTH
from ha.drill.settings import pattern_of
from ha.lib.errors import Error
from ha.lib.masking import mask
from ha.lrm.model.classes import clean
from ha.postgresql import inventory
from ha.postgresql.examination import needs_of
from ha.postgresql.server import Server


def examine_servers(plan: Plan, keys: Keys | None) -> dict[str, ServerFacts]:
    """Answer each of the plan's questions about a server."""
    if keys is None:
        return dict.fromkeys(plan.servers, ServerFacts(failure="the cluster's key cannot be read"))
    node_words = pattern_of(plan.node_words)

    def digest(rule: str) -> str:
        return keys.digest((node_words.sub("@", rule) if node_words else rule).encode())

    return {name: _examine(question, digest) for name, question in plan.servers.items()}


def _examine(question: ServerQuestion, digest: Callable[[str], str]) -> ServerFacts:
    try:
        server = Server(question.cluster)
        preloaded = inventory.preloaded_libraries(server)
        databases = inventory.software_of_databases(server) if question.needs is None else []
        needs = question.needs or needs_of(preloaded, databases)
        return ServerFacts(
            needs=needs if question.needs is None else None,
            unread={each.name: _shown(each.error) for each in databases if each.error},
            lacks=inventory.missing_software(server, needs),
            preloaded=preloaded,
            access=inventory.read_access(server).concealed(digest),
        )
    except (Error, OSError) as error:
        return ServerFacts(failure=_shown(str(error)))


def _shown(error: str) -> str:
    return clean(mask(error), MAX_REASON_LENGTH)
