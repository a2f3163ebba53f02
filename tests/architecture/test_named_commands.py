# SPDX-License-Identifier: GPL-2.0-or-later
"""Every command that a message, a help text or a shipped rule names is valid, and every page that it names exists."""

from __future__ import annotations

import re
from collections.abc import Iterable

import pytest

from tests.architecture.messages import REPOSITORY, Message, messages_of, shipped_messages
from tests.architecture.named_commands import PROGRAM, commands_in, fault_of

PAGE = re.compile(r"(docs/[\w/.-]+\.md)(?:#([\w-]+)|, ([A-Z][^)]*)\))?")
"""Matches a page, with a heading as in "docs/a.md#adding-a-node" or "(docs/a.md, Adding a node)"."""


def wrong_commands(messages: Iterable[Message]) -> list[str]:
    return [
        f"{message.path}:{message.line}: `{' '.join(words)}`: {fault}"
        for each in messages
        for message, words, kind in commands_in(each)
        if (fault := fault_of(words, kind))
    ]


def missing_pages(messages: Iterable[Message]) -> list[str]:
    return [
        f"{message.path}:{message.line}: {found[0]}"
        for message in messages
        for found in PAGE.finditer(message.text)
        if not has_heading(found[1], found[2] or found[3] or "")
    ]


def has_heading(page: str, heading: str) -> bool:
    def anchor(text: str) -> str:
        return re.sub(r"[^\w -]", "", text.lower()).replace(" ", "-")

    path = REPOSITORY / page
    return path.is_file() and anchor(heading) in ("", *map(anchor, re.findall(r"(?m)^#+ (.+)", path.read_text())))


def test_messages_name_only_valid_commands_and_existing_pages() -> None:
    messages = list(shipped_messages(re.compile(f"{PROGRAM.pattern}|docs/")))
    wrong = wrong_commands(messages) + missing_pages(messages)
    assert not wrong, "\n".join(["tests/architecture/named_commands.py has the rules", *wrong])

    named = [each for message in messages for each in commands_in(message)]
    assert sum(each.kind == "instruction" for each in named) > 700
    assert sum(bool(PAGE.search(message.text)) for message in messages) > 15
    for place in (
        "ha/crm/",
        "ha/mgmtd/console/",
        "init/ansible/",
        "init/package/",
        "resource.d/",
        "docs/examples/monitoring/",
    ):
        assert any(each.message.path.startswith(place) for each in named), place


@pytest.mark.parametrize(
    ("text", "fault"),
    [
        ("if it persists, see: ha membership", "is a group"),
        ("ha membership", "is a group"),
        ("find the cause with `ha membership`", "is a group"),
        ("Run ha membership to see why", "is a group"),
        ("ha membership shows the cause", "is a group"),
        ("run: ha membership {node}", "no verb of ha membership"),
        ("run: ha resorce list", "no verb 'resorce'"),
        ("until `ha resource unban`", "no verb 'unban'"),
        ("run: ha fencing confirm", "Missing argument"),
        ("run ha fencing confirm there", "Missing argument"),
        ("run `ha node add` on a member", "Missing argument"),
        ("end it with 'ha constraint location {name}'", "Missing argument"),
        ("run: ha web token create {name}", "Missing option"),
        ("run: ha explain {name} --node", "requires an argument"),
        ("as `ha status --ful` prints it", "No such option"),
        ("run: ha explain {name} {node}", "surplus"),
        ("see ha status web", "surplus"),
        ("run: ha fencing fence {node} --action halt", "'halt' is not one of"),
        ("run: ha fencing disarm --for soon", "'soon' is"),
        ("run: ha resource set {name} --meta is-managed", "KEY=VALUE"),
        ("run: ha resource set {name}", "needs KEY=VALUE or"),
        ("run: ha config check && ha cluster begin", "no verb 'begin'"),
        ("run: ha plan -- crm_resource --mvoe", "unrecognized"),
        ("run: crm_resource --cleanup {name}", "surplus"),
        ("run: crm_resource --move -N {node}", "needs --resource"),
        ("run: crm_node --list {node}", "unrecognized"),
        ("run: cibsecret set {name}", "Missing argument"),
        ("run: stonith_admin --confirm", "expected one argument"),
        ("run: crm_ticket -t {name} -g", "needs --force"),
        ("run: crm_mon --output-as json", "invalid choice"),
        ("run: cibsecret synchronize", "synchronize"),
        ("run: hb_standby everything", "invalid choice"),
        ("run: rmd --restart", "unrecognized"),
        ("run: supervisorctl -c {path} bounce crmd", "no action 'bounce'"),
        ("run: ha supervisorctl restart", "needs the name"),
    ],
)
def test_a_wrong_command_is_rejected(text: str, fault: str) -> None:
    found = wrong_commands(messages_of("new.py", f"\nwarning(text, f{text!r})"))
    assert found and found[0].startswith("new.py:2: ") and fault in found[0], found


@pytest.mark.parametrize(
    ("path", "source"),
    [
        ("a.py", 'text = ("run: ha node "\n "onlin n1")'),
        ("a.py", 'text = "run: ha node " + "onlin " + node'),
        ("a.py", 'text = "run: ha node onlin %s" % node'),
        ("a.py", """text = f"run: ha node {'online' if is_back else 'onlin'} n1" """),
        ("a.py", 'text = "first: " + ", ".join(f"ha node onlin {each}" for each in nodes)'),
        ("a.py", 'NODE = "ha node"\ntext = f"run: {NODE} onlin n1"'),
        ("a.py", 'def remedy():\n    verb = "onlin"\n    return f"run: ha node {verb} n1"'),
        ("a.py", 'from ha.corosync.model.quorum import FORCE\ntext = f"{FORCE} n1 --onlin"'),
        ("a.py", 'from ha.corosync.model import quorum\ntext = f"{quorum.FORCE} n1 --onlin"'),
        ("a.py", '@node.command()\ndef standby():\n    """It lasts until `ha node\n    onlin`."""'),
        ("a.js", "remedy(`ha node onlin ${node}`)"),
        ("a.yml", 'remedy: "Run: ha node onlin {{ $labels.node }}"'),
        ("postinst", 'echo "Next: ha node onlin $node" >&2'),
    ],
)
def test_a_command_is_found_however_its_text_is_built(path: str, source: str) -> None:
    (found,) = wrong_commands(messages_of(path, source))
    assert "onlin" in found


@pytest.mark.parametrize(
    "source",
    [
        'text = "Standby lasts until `ha node add`"',
        'text = "ha fencing confirm has not finished"',
        'text = "# Written by `ha keys`."',
        'text = f"ha fencing: {error}"',
        'terminal.error("ha fencing", text)',
        'text = "rmd starts the scheduler, and closes a supervisorctl connection"',
        'def parse():\n    """Run: ha membership"""',
    ],
)
def test_a_mention_need_not_be_a_whole_command(source: str) -> None:
    assert wrong_commands(messages_of("a.py", source)) == []


@pytest.mark.parametrize("text", ["see docs/none.md", "see docs/guide.md#none", "(docs/guide.md, No such heading)"])
def test_a_missing_page_or_heading_is_rejected(text: str) -> None:
    assert missing_pages([Message("a.py", 1, text)])
