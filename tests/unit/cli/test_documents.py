# SPDX-License-Identifier: GPL-2.0-or-later
"""The manual's examples are valid: every code block is of a known kind, and every option named exists."""

from __future__ import annotations

import importlib
import re
import shlex
from functools import cache
from pathlib import Path

import pytest

from ha.cib.model.document import Document
from ha.cib.model.validated_write import apply_write
from ha.cib.msg import Write
from ha.cib.schema import load as load_schema
from ha.cli.manuals.content import DAEMON_METADATA, Manual, commands, manual
from ha.config.agents import Catalog
from ha.config.form.merging import merge
from ha.config.form.reading import read_form
from ha.heartbeat.model.authkeys import parse as parse_authkeys
from ha.heartbeat.model.ha_cf_parser import parse as parse_ha_cf
from tests.documents import DOCUMENTS, REPOSITORY, all_blocks, inline_commands
from tests.unit.cli.test_validation import FakeAgents

BLOCKS = all_blocks()
COMMANDS = commands()
SERVERS_OWN = {
    "conninfo", "galera.cnf", "haproxy", "machine.xml", "my.cnf", "nginx", "redis.conf", "sql",
    "vsftpd.conf", "drbd.conf", "exports", "nfs.conf", "systemd", "crontab", "pgbackrest.conf", "postgresql.conf",
}  # fmt: skip
"""Used by the tests of the recipes, in tests/peers/manual, tests/machines and tests/guests."""
ANSIBLES_OWN = {"ini", "yml"}
"""An inventory and a playbook, which tests/machines/test_ansible.py runs."""
PARSED = {"xml", "yaml", "ha.cf", "authkeys"}
KINDS = {"console", "python", "sh", "text", *PARSED, *SERVERS_OWN, *ANSIBLES_OWN}
SPOKEN = re.compile(r"^[A-Z][A-Z_.]*$")
"""Matches a placeholder: a word in capitals that the reader replaces."""
cached_manual = cache(manual)


def test_every_block_is_of_a_kind_that_is_tested() -> None:
    assert {block.kind for block in BLOCKS} <= KINDS, [str(b) for b in BLOCKS if b.kind not in KINDS]
    for block in BLOCKS:
        if block.kind == "console":
            assert block.commands
        elif block.kind in ("python", "sh"):
            assert block.file, f"{block}: a program must be saved and run"
        else:
            assert not block.reason, f"{block}: only commands may be marked as not run"


@pytest.mark.parametrize("block", [b for b in BLOCKS if b.kind in PARSED], ids=str)
def test_configuration_that_is_shown_is_valid(block: object) -> None:
    assert isinstance(block, type(BLOCKS[0]))
    if block.kind == "ha.cf":
        assert parse_ha_cf(block.text, str(block)).nodes
    elif block.kind == "yaml":
        merged = merge(read_form(block.text.encode(), str(block)), Document.empty().root, Catalog(FakeAgents()))
        assert merged.configuration.find("*/*") is not None
    elif block.kind == "authkeys":
        parse_authkeys(block.text.replace("64-hexadecimal-digits", "5e" * 32), str(block))
    else:
        document, xml = Document.empty(), f"<configuration>{block.text}</configuration>"
        write = Write(request_id="1", operation="modify", xml=xml, allow_create=True)
        apply_write(document, write, load_schema())
        assert len(document.root.findall("configuration/*")) > len(Document.empty().root.findall("configuration/*")) - 1


def anchors(page: Path) -> set[str]:
    headings = re.findall(r"(?m)^#+ (.+)", page.read_text())
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


@pytest.mark.parametrize("document", DOCUMENTS, ids=lambda path: path.name)
def test_every_link_has_a_target(document: Path) -> None:
    for path, anchor in re.findall(r"\]\((?!http)([^)#]*)#?([^)]*)\)", document.read_text()):
        target = document.parent / path if path else document
        assert target.exists() and (not anchor or anchor in anchors(target)), f"{path}#{anchor}"


def test_the_manual_stays_short_enough_to_read() -> None:
    pages = [page for page in (REPOSITORY / "docs").rglob("*.md") if page.parent.name != "internals"]
    readme, *others = (len(page.read_text().split()) for page in (REPOSITORY / "README.md", *pages))
    assert readme <= 850
    assert readme + sum(others) <= 96_000


def test_the_table_of_contents_has_every_page() -> None:
    contents = REPOSITORY / "docs" / "guide.md"
    pages = {str(page.relative_to(contents.parent)) for page in contents.parent.rglob("*.md") if page != contents}
    pages |= {"../CHANGELOG.md", "../CONTRIBUTING.md", "../SECURITY.md"}
    assert pages == set(re.findall(r"\]\(([^)]+)\)", contents.read_text()))


@pytest.mark.parametrize("document", DOCUMENTS, ids=lambda path: path.name)
def test_the_tests_that_a_page_names_exist(document: Path) -> None:
    names = re.findall(r"tests/[\w/]+\.py", document.read_text())
    assert [name for name in names if not (REPOSITORY / name).is_file()] == []


def test_the_python_api_has_the_documented_names() -> None:
    rows = re.findall(r"(?m)^\| `(ha[\w.]+)` \| (.+) \|$", (REPOSITORY / "docs/reference/python.md").read_text())
    assert rows
    for module, names in rows:
        for name in re.findall(r"\w+", names):
            assert getattr(importlib.import_module(module), name).__doc__, f"{module}.{name} has no docstring"


@pytest.mark.parametrize("document", DOCUMENTS, ids=lambda path: path.name)
def test_every_documented_option_exists(document: Path) -> None:
    known = set(COMMANDS) - set(DAEMON_METADATA)
    shown = [(line, text) for line, text in inline_commands(document) if text.split(" ")[0] in known and " " in text]
    shown += [(block.line, command) for block in BLOCKS if block.document == document and block.kind == "console"
              for command in block.commands if command.split()[0] in COMMANDS]  # fmt: skip
    for line, text in shown:
        check(f"{document.name}:{line}", text)


def check(where: str, text: str) -> None:
    words = [word for word in shlex.split(text, comments=True) if word not in ("...", "…")]
    if any(word in ("|", "&&", ";", ">") or word.endswith(";") for word in words):
        return  # a shell command line: it is run if it is an example
    place = cached_manual(words[0])
    for number, word in enumerate(words[1:], 1):
        parts = {part.name.rsplit(" ", 1)[-1]: part for part in place.parts}
        if word in parts:
            place = parts[word]
        elif word == "--" or (place.name in ("ha plan", "ha playground exec") and not word.startswith("-")):
            return  # the remaining words belong to another command
        elif place.parts and place.name.startswith("ha") and not word.startswith("-") and not SPOKEN.match(word):
            raise AssertionError(f"{where}: `{text}`: {place.name} has no {word} ({' '.join(parts)})")
        elif word.startswith("-") and not words[number - 1].startswith("-X"):
            assert knows(place, word), f"{where}: `{text}`: {place.name} has no option {word}"


def knows(place: Manual, word: str) -> bool:
    names = {name for item in place.options for name in item.names} | {"--help", "-h", "--version"}
    long = word.partition("=")[0]
    joined = not word.startswith("--") and all(f"-{letter}" in names for letter in word[1:].rstrip(",;"))
    return long in names or joined or word[:2] in names
