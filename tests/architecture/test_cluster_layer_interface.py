# SPDX-License-Identifier: GPL-2.0-or-later
"""docs/internals/cluster-layer.md names every message of the cluster layer that the modules above it use."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator

import pytest

from ha.ccm import msg as ccm_msg
from ha.heartbeat import msg as heartbeat_msg
from ha.lib.machine import Message
from tests.architecture.test_source_files import REPOSITORY, statements

ABOVE = ("cib", "attrd", "stonith", "lrm", "crm", "pe", "te")
CLUSTER_LAYER = {module.__name__: module for module in (ccm_msg, heartbeat_msg)}


def documented() -> set[str]:
    """The words in `code` of the interface's table."""
    section = (
        (REPOSITORY / "docs" / "internals" / "cluster-layer.md")
        .read_text(encoding="utf-8")
        .split("## The interface")[1]
        .split("\n## ")[0]
    )
    table = "\n".join(line for line in section.splitlines() if line.startswith("|"))
    return {word for code in re.findall(r"`([^`]+)`", table) for word in re.findall(r"\w+", code)}


def messages_used(source: str) -> Iterator[str]:
    """A `msg` that is imported whole counts with all its messages."""
    for node in statements(ast.parse(source)):
        if not isinstance(node, ast.Import | ast.ImportFrom):
            continue
        prefix = f"{node.module}." if isinstance(node, ast.ImportFrom) else ""
        imported = {prefix + alias.name for alias in node.names}
        for path, module in CLUSTER_LAYER.items():
            for name, value in vars(module).items():
                if isinstance(value, type) and issubclass(value, Message) and imported & {path, f"{path}.{name}"}:
                    yield name


@pytest.mark.parametrize("module", ABOVE)
def test_the_page_names_every_message_that_is_used_above_the_cluster_layer(module: str) -> None:
    paths = sorted((REPOSITORY / "ha" / module).rglob("*.py"))
    assert paths
    used = {name for path in paths for name in messages_used(path.read_text(encoding="utf-8"))}
    assert used - documented() == set(), "add it to the table of docs/internals/cluster-layer.md, or do without"


@pytest.mark.parametrize("source", ["from ha.ccm.msg import Flush as F", "from ha.ccm import msg", "import ha.ccm.msg"])
def test_any_way_to_import_a_message_is_seen(source: str) -> None:
    assert "Flush" in set(messages_used(source)) - documented()
