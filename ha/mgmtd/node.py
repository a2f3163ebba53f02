# SPDX-License-Identifier: GPL-2.0-or-later
"""The node through which mgmtd reads and changes the cluster."""

from __future__ import annotations

from ha.playground.layout import Layout
from ha.root import Root


class Node:
    """This machine's node or, in a playground, whichever node the state follower has chosen."""

    def __init__(self, home: Root, playground: Layout | None = None) -> None:
        self.home = home
        """The node whose settings apply. It never changes."""
        self.playground = playground
        self._root = home

    def root(self) -> Root:
        """Return the node to use for one request. Does not block."""
        return self._root

    def roots(self) -> tuple[Root, ...]:
        """Return the nodes whose files are on this machine, beginning with that of `root`."""
        return tuple(dict.fromkeys([self._root, *(self.playground.roots() if self.playground else ())]))

    def switch_to(self, root: Root) -> None:
        """Use another node of the playground from now on."""
        assert self.playground is not None
        self._root = root
