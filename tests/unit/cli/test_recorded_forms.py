# SPDX-License-Identifier: GPL-2.0-or-later
"""crm_mon and crm_resource print the same as Pacemaker's in every form. crm_mon's HTML has the same content."""

from __future__ import annotations

import time
from collections.abc import Iterator

import pytest

from ha.cli.compat import crm_resource
from ha.cli.compat.crm_mon import main
from ha.cli.render.monitor.sections import ALL, DEFAULT, SectionError, chosen
from ha.cli.render.monitor.text_report import has_mixed_versions
from ha.pe.core.reading import read
from ha.pe.model.node import FEATURE_SET_ATTRIBUTE
from tests.unit.cli.recorded_forms import CIB, recorded, timeless
from tests.unit.pe.small_cib import NOW, cib

FORMS = dict(recorded())


@pytest.fixture(autouse=True)
def on_a_file(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    with monkeypatch.context() as patched:
        patched.setenv("CIB_file", str(CIB))
        patched.setenv("TZ", "UTC")
        time.tzset()
        yield
    time.tzset()


@pytest.mark.parametrize("command", FORMS)
def test_each_form_matches_the_recording(command: str, capsys: pytest.CaptureFixture[str]) -> None:
    program, *arguments = command.split()
    assert {"crm_mon": main, "crm_resource": crm_resource.main}[program](arguments) == 0
    assert timeless(capsys.readouterr().out) == FORMS[command]


def test_a_page_has_every_line_of_the_text(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--output-as=html", "-r", "-A", "--html-title", "A & B"]) == 0
    page = capsys.readouterr().out
    assert "<title>A &amp; B</title>" in page and page.count("<ul>") == page.count("</ul>")
    assert '<li class="bad">p1\t(ocf:pacemaker:Dummy):\t FAILED n1</li>' in page
    assert '<li class="good">Online: [ n1 n2 ]</li>' in page


@pytest.mark.parametrize(
    ("stack", "told", "is_mixed"),
    [
        ("heartbeat", ("3.19.5", ""), False),
        ("heartbeat", ("3.19.5", "3.19.5"), False),
        ("heartbeat", ("3.19.5", "3.20.0"), True),
        ("corosync", ("3.19.5", ""), True),
    ],
)
def test_a_newly_joined_node_is_not_shown_as_another_version(stack: str, told: tuple[str, ...], is_mixed: bool) -> None:
    names = ("n1", "n2")
    transient = {name: {FEATURE_SET_ATTRIBUTE: value} for name, value in zip(names, told, strict=True) if value}
    text = cib(nodes=names, options={"cluster-infrastructure": stack}, transient=transient)
    assert has_mixed_versions(read(text, NOW)) == is_mixed


def test_sections_are_added_and_left_out_in_the_order_of_the_command_line() -> None:
    assert chosen(DEFAULT, [(True, "none,nodes"), (True, "bans:x")]) == ({"nodes", "bans"}, "x")
    assert chosen(DEFAULT, [(False, "all"), (True, "default")])[0] == DEFAULT
    assert chosen(frozenset(), [(True, "all"), (False, "summary,fencing")])[0] < ALL
    with pytest.raises(SectionError, match="invalid section 'weather'"):
        chosen(DEFAULT, [(True, "weather")])
