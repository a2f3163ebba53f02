# SPDX-License-Identifier: GPL-2.0-or-later
"""Dialogues with systemd, without a bus: any replies lead to an outcome or to a named error."""

from __future__ import annotations

import subprocess
import sys
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ha.lrm.core.unit_steps import InvalidReply, Refused
from ha.lrm.core.units import UnitOutcome, action, list_units
from ha.lrm.model.units import unit_metadata, unit_name

values = st.recursive(
    st.none() | st.integers() | st.text(max_size=8) | st.just("/org/unit") | st.just("active"),
    lambda inner: st.lists(inner, max_size=3) | st.lists(inner, max_size=3).map(tuple),
    max_leaves=6,
)


@given(st.sampled_from(["start", "stop", "restart", "monitor", "promote"]), st.lists(values, max_size=12))
def test_any_replies_give_an_outcome_or_a_known_error(operation: str, answers: list[Any]) -> None:
    dialogue = action(operation, "web.service")
    try:
        dialogue.send(None)
        for answer in answers:
            dialogue.send(answer)
    except StopIteration as end:
        assert isinstance(end.value, UnitOutcome)
    except (InvalidReply, Refused):
        pass
    dialogue.close()


@given(values)
def test_any_unit_list_is_parsed_or_rejected_as_invalid(answer: Any) -> None:
    dialogue = list_units()
    dialogue.send(None)
    try:
        dialogue.send(answer)
    except InvalidReply:
        return
    dialogue.close()


@pytest.mark.parametrize(
    ("name", "unit"), [("web", "web.service"), ("x@y", "x@y.service"), ("a.socket", "a.socket"), ("v.1", "v.1.service")]
)
def test_a_name_without_a_unit_suffix_is_a_service(name: str, unit: str) -> None:
    assert unit_name(name) == unit
    assert unit in unit_metadata(name)


@pytest.mark.parametrize("name", ["", "../x", "a b", "x/y", ".hidden", "a" * 300, "a\n"])
def test_invalid_unit_names_are_rejected(name: str) -> None:
    with pytest.raises(ValueError, match="invalid systemd unit name"):
        unit_name(name)


def test_importing_lrmd_does_not_load_the_dbus_library() -> None:
    look = "import sys, ha.lrm.daemon; print('jeepney' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", look], capture_output=True, text=True, check=True).stdout == "False\n"
