# SPDX-License-Identifier: GPL-2.0-or-later
"""The pengine's core, and the saving of its inputs."""

from __future__ import annotations

import gc
import os
import threading
from pathlib import Path

import pytest

from ha.cib.msg import CibCopy, CibGone, ReadCib, Version
from ha.lib.machine import Connected, Effect, Execute, Finished, Local, Note, Received, Send
from ha.pe.core.worker import build
from ha.pe.io import decisions, saved_inputs
from ha.pe.io.cached_cib import CachedCib
from ha.pe.io.decisions import decide
from ha.pe.io.saved_inputs import InputWriter, SavedInputs, newest_first
from ha.pe.model.cluster import Resource
from ha.pe.model.requests import Decide, Decided
from ha.pe.msg import Schedule, Scheduled
from ha.pe.unit_rules import UnitRules
from tests.unit.pe.small_cib import NOW, cib, primitive

CRMD = Local("crmd")
VERSION = Version(0, 1, 0)


def ask(number: int, generation: int = 7) -> Received:
    return Received(CRMD, Schedule(request_id=number, generation=generation, now_s=NOW))


def executed(effects: list[Effect]) -> Execute:
    (effect,) = effects
    assert isinstance(effect, Execute)
    return effect


def answer(effects: list[Effect]) -> Scheduled:
    (sent,) = [effect for effect in effects if isinstance(effect, Send)]
    assert sent.to == CRMD
    assert isinstance(sent.message, Scheduled)
    return sent.message


def test_a_request_reads_decides_and_answers() -> None:
    machine = build()
    read = executed(machine.step(ask(1), 0))
    assert read.request == ReadCib(generation=7)
    work = executed(machine.step(Finished(read.operation, CibCopy(generation=7, version=VERSION, xml=b"<cib/>")), 1))
    assert work.request == Decide(b"<cib/>", NOW, generation=7)
    told = answer(machine.step(Finished(work.operation, Decided(graph="<transition_graph/>", saved_as="f")), 2))
    assert (told.request_id, told.generation, told.graph, told.saved_as) == (1, 7, "<transition_graph/>", "f")


def test_a_newer_request_replaces_older_ones() -> None:
    machine = build()
    first = executed(machine.step(ask(1), 0))
    assert machine.step(ask(2), 1) == []
    assert machine.step(ask(3, generation=9), 2) == []
    again = executed(machine.step(Finished(first.operation, CibCopy(generation=7, version=VERSION, xml=b"")), 3))
    assert again.request == ReadCib(generation=9)
    assert again.operation != first.operation


def test_a_missing_generation_is_an_error() -> None:
    machine = build()
    read = executed(machine.step(ask(1), 0))
    effects = machine.step(Finished(read.operation, CibGone(reason="replaced")), 1)
    assert "generation 7" in answer(effects).error
    assert any(isinstance(effect, Note) for effect in effects)
    executed(machine.step(ask(2), 2))


def test_a_failed_read_is_an_error() -> None:
    machine = build()
    read = executed(machine.step(ask(1), 0))
    assert answer(machine.step(Finished(read.operation, None), 1)).error


def test_requests_from_other_senders_are_refused() -> None:
    machine = build()
    message = Schedule(request_id=1, generation=1, now_s=NOW)
    (note,) = machine.step(Received(Local("client-1"), message), 0)
    assert isinstance(note, Note)
    assert machine.step(Connected(CRMD), 0) == []


def inputs(folder: Path) -> SavedInputs:
    made = SavedInputs(folder / "inputs")
    made.open()
    return made


def test_an_input_is_saved_with_its_date(tmp_path: Path) -> None:
    kept = InputWriter(inputs(tmp_path))
    result = decide(Decide(cib(resources=primitive("A")), NOW), kept, CachedCib(None), UnitRules())
    assert result.saved_as == str(tmp_path / "inputs" / "pe-input-0.xml")
    assert result.error == ""
    assert "A_start_0" in result.graph
    text = Path(result.saved_as).read_bytes()
    assert f'execution-date="{NOW}"'.encode() in text
    assert decide(Decide(text, NOW), kept, CachedCib(None), UnitRules()).graph == result.graph


def test_an_invalid_input_is_saved_too(tmp_path: Path) -> None:
    result = decide(Decide(b"<cib", NOW), InputWriter(inputs(tmp_path)), CachedCib(None), UnitRules())
    assert "XML" in result.error
    assert Path(result.saved_as).read_bytes()


def test_a_missing_folder_does_not_prevent_scheduling() -> None:
    result = decide(
        Decide(cib(resources=primitive("A")), NOW),
        InputWriter(SavedInputs(Path("/dev/null/inputs"))),
        CachedCib(None),
        UnitRules(),
    )
    assert (result.saved_as, result.error) == ("", "")


def test_a_hanging_disk_does_not_prevent_scheduling(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    thawed, writer, request = threading.Event(), InputWriter(inputs(tmp_path)), Decide(cib(), NOW)
    monkeypatch.setattr("ha.pe.io.saved_inputs.SAVE_TIMEOUT_S", 0.01)
    monkeypatch.setattr("ha.lib.whole_file.replace", lambda *_, **__: thawed.wait())
    results = [decide(request, writer, CachedCib(None), UnitRules()) for _ in range(2)]
    thawed.set()
    assert [(each.saved_as, each.error, bool(each.graph)) for each in results] == [("", "", True)] * 2


class OneLoop:
    """A fake event loop that runs thread jobs synchronously."""

    def __init__(self) -> None:
        self.outcomes: list[object] = []

    def in_thread(self, operation: str, function: object, *arguments: object) -> None:
        assert callable(function)
        self.outcomes.append(function(*arguments))


@pytest.mark.parametrize(("wanted", "left"), [("12", 12), ("3", 3), ("0", 0), ("-1", 15)])
def test_the_configured_number_of_inputs_is_kept(wanted: str, left: int, tmp_path: Path) -> None:
    """The oldest input is replaced first."""
    adapter = decisions.DecisionAdapter(inputs(tmp_path))
    adapter.open(OneLoop())  # type: ignore[arg-type]
    text = cib(options={"pe-input-series-max": wanted})
    for number in range(15):
        adapter.execute(f"decide-{number}", Decide(text, NOW + number))
    texts = [path.read_text() for path in newest_first(tmp_path / "inputs")]
    dates = sorted(int(text.partition('execution-date="')[2].partition('"')[0]) for text in texts)
    assert dates == list(range(NOW + 15 - left, NOW + 15))


def test_a_restarted_pengine_continues_the_input_series(tmp_path: Path) -> None:
    """The first input after a restart is the one that an administrator will want to see."""
    text = cib(options={"pe-input-series-max": "3"})
    for number in range(6):
        decide(Decide(text, NOW + number), InputWriter(inputs(tmp_path)), CachedCib(None), UnitRules())
    assert [path.name for path in newest_first(tmp_path / "inputs")] == [f"pe-input-{i}.xml" for i in (5, 4, 3)]


def test_input_order_does_not_depend_on_the_clock(tmp_path: Path) -> None:
    kept = inputs(tmp_path)
    first, second = (Path(kept.save(Decide(b"<cib/>", NOW))) for _ in range(2))
    os.utime(second, (0, 0))
    assert newest_first(kept.folder) == [second, first]


@pytest.mark.parametrize(("schema", "is_too_new"), [("pacemaker-4.1", False), ("none", False), ("pacemaker-5.0", True)])
def test_a_cib_from_a_later_release_is_not_scheduled(tmp_path: Path, schema: str, is_too_new: bool) -> None:
    text = cib().replace(b"pacemaker-3.9", schema.encode())
    decided = decide(Decide(text, NOW), InputWriter(inputs(tmp_path)), CachedCib(None), UnitRules())
    assert (decided.is_too_new, schema in decided.error, not decided.graph) == (is_too_new,) * 3


def test_a_failed_deletion_does_not_stop_scheduling(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def refused(_path: Path, missing_ok: bool = False) -> None:
        raise PermissionError

    monkeypatch.setattr(Path, "unlink", refused)
    result = decide(
        Decide(cib(options={"pe-input-series-max": "0"}), NOW),
        InputWriter(inputs(tmp_path)),
        CachedCib(None),
        UnitRules(),
    )
    assert result.graph


def test_a_large_cib_does_not_fill_the_disk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """When the CIB grows, older inputs are deleted to stay within the size limit."""
    kept = inputs(tmp_path)
    for number in range(30):
        kept.save(Decide(b"<cib/>", number))
    monkeypatch.setattr(saved_inputs, "MAX_BYTES", 20_000)
    for number in range(50):
        kept.save(Decide(b"<cib>" + bytes(1000) + b"</cib>", number))
    assert sum(path.stat().st_size for path in newest_first(kept.folder)) <= 20_000


def test_earlier_inputs_count_toward_the_size_limit(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    request, earlier = Decide(bytes(100), NOW), inputs(tmp_path)
    for _ in range(4 * saved_inputs.SIZES_READ_PER_SAVE):
        last = earlier.save(request)
    monkeypatch.setattr(saved_inputs, "MAX_BYTES", 12_000)
    kept = inputs(tmp_path)
    Path(last).unlink()
    saved = [Path(kept.save(request)) for _ in range(3)]
    assert newest_first(kept.folder)[:3] == saved[::-1]
    assert len(newest_first(kept.folder)) == 120


def test_a_repeated_request_gets_the_result_of_the_run_in_progress() -> None:
    """The crmd retries after two minutes. Otherwise a longer run would never be used."""
    machine = build()
    read = executed(machine.step(ask(1), 0))
    work = executed(machine.step(Finished(read.operation, CibCopy(generation=7, version=VERSION, xml=b"<cib/>")), 1))
    assert machine.step(ask(2), 120_000) == []
    assert answer(machine.step(Finished(work.operation, Decided(graph="<g/>")), 130_000)).request_id == 2


def test_a_scheduler_exception_is_returned_as_an_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise each new pengine would crash on the same input, and the cluster would not report why."""
    monkeypatch.setattr("ha.pe.io.cached_cib.schedule", lambda *_: {}["a fault"])
    assert "a fault" in decide(Decide(cib(), NOW), InputWriter(inputs(tmp_path)), CachedCib(None), UnitRules()).error


def test_a_failure_to_create_the_input_folder_does_not_prevent_scheduling(tmp_path: Path) -> None:
    (tmp_path / "full").touch()
    loop = OneLoop()
    adapter = decisions.DecisionAdapter(SavedInputs(tmp_path / "full" / "inputs"))
    adapter.open(loop)  # type: ignore[arg-type]
    adapter.execute("decide-1", Decide(cib(resources=primitive("A")), NOW))
    (outcome,) = loop.outcomes
    assert isinstance(outcome, Decided)
    assert (outcome.error, outcome.saved_as) == ("", "")


def test_a_decision_leaves_no_garbage(tmp_path: Path) -> None:
    """A large cluster leaves hundreds of megabytes, and collecting many runs at once stalls the loop's heartbeat."""
    text = cib(resources="".join(primitive(f"R{i}") for i in range(20)))

    def resources() -> int:
        return sum(isinstance(one, Resource) for one in gc.get_objects())

    gc.collect()
    before = resources()
    decide(Decide(text, NOW), InputWriter(inputs(tmp_path)), CachedCib(None), UnitRules())
    assert resources() == before
