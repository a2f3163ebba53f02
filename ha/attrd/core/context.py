# SPDX-License-Identifier: GPL-2.0-or-later
"""The state that all parts of attrd share, and the outbox through which they act."""

from __future__ import annotations

from ha.ccm.msg import View
from ha.lib.machine import Client, Local, Members, Message, Outbox, Remote

Caller = Local | Client

INVALID_PARAMETER, UNIMPLEMENTED, BUSY, TIMED_OUT = 2, 3, 69, 124
"""The exit codes of requests that fail."""

MAX_PENDING_REQUESTS = 5_000
"""The most unanswered requests. Further ones are refused with BUSY."""


class Context(Outbox):
    """attrd's outbox, with the membership view, which determines the owner of each node's attributes."""

    def __init__(self, node: str) -> None:
        super().__init__()
        self.node = node
        self.view: View | None = None
        self.incarnation = ""
        """Identifies this run of the attrd process, and makes its request ids unique."""
        self.knows_utilization: dict[str, bool] = {}
        """Whether each other attrd can own utilization attributes, by the last table that it has sent."""
        self._cluster_nodes = {node}

    def on_view(self, view: View | None) -> None:
        self.view = view
        if view is not None:
            self._cluster_nodes.update(view.names(), view.votes)

    def may_be_remote(self, node: str) -> bool:
        """Return True if no view has named the node. That holds for every remote node, guest node and bundle node."""
        return node not in self._cluster_nodes

    @property
    def owns_remote_nodes(self) -> bool:
        return self.view is not None and self.view.names()[0] == self.node

    def owner_of(self, node: str) -> str:
        """Return the node whose attrd may change the attributes of `node`, or "" if no view determines it yet.

        A member owns its own attributes. The oldest member owns those of all nodes that are not members.
        """
        if node == self.node:
            return self.node
        if self.view is None:
            return ""
        names = self.view.names()
        return node if node in names else names[0]

    def owns(self, node: str) -> bool:
        """Return True if this attrd owns the attributes of `node`."""
        return self.owner_of(node) == self.node

    def other_members(self) -> list[str]:
        return [] if self.view is None else [node for node in self.view.names() if node != self.node]

    def multicast(self, message: Message) -> None:
        """Send a message to the attrd of every member, including this one."""
        self.send(Members("attrd"), message)

    def send_to_attrd(self, node: str, message: Message) -> None:
        self.send(Remote(node, "attrd"), message)

    def answer(self, caller: Caller | None, message: Message) -> None:
        """Send a message to the client program or worker that made a request. None stands for one that has gone."""
        if isinstance(caller, Client):
            self.reply(caller, message)
        elif isinstance(caller, Local):
            self.send(caller, message)
