# SPDX-License-Identifier: GPL-2.0-or-later
"""Settings, errors, the event log, shared reads and the dependency graph."""

import asyncio
import json
import threading
from pathlib import Path

import pytest
from litestar import Litestar, get
from litestar.testing import TestClient
from lxml import etree

from ha.client.status.model import NodeStatus, ResourceStatus, Status
from ha.lib.directives import ConfigError
from ha.mgmtd.blocking import RecentResults, Threads
from ha.mgmtd.documents import masked
from ha.mgmtd.errors import ApiError, error_response
from ha.mgmtd.events import Change, EventLog, changes
from ha.mgmtd.settings import Address, Settings, parse_settings, read_settings
from ha.mgmtd.views.dependencies import dependencies
from ha.root import Root
from tests.unit.pe.small_cib import cib, primitive

TEXT = "# mgmtd\nListen [::]:443\ncertificate /c\nkey /k\nhost A.example., ::1\nhost b\nmetrics_token yes\n"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_settings_are_read_as_editors_save_them(short_path, encoding):
    root = Root(str(short_path))
    assert read_settings(root) == Settings(Address("127.0.0.1", 5560))
    root.config_dir.mkdir(parents=True)
    (root.config_dir / "mgmtd.cf").write_text(TEXT, encoding=encoding, newline="\r\n")
    assert read_settings(root) == Settings(Address("::", 443), Path("/c"), Path("/k"), ("a.example", "::1", "b"), True)


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("lisen 127.0.0.1:1", "f:1: unknown directive 'lisen'.*'listen'"),
        ("listen 5560", "f:1: invalid listen address '5560'"),
        ("listen 127.0.0.1:65536", "invalid listen address"),
        ("listen ::1:80", "invalid listen address"),
        ("listen 127.0.0.1:1\nlisten 127.0.0.1:2", "f:2: listen is already set at f:1"),
        ("key /k", "key is set without certificate"),
        ("certificate c.pem", "expected an absolute path"),
        ("host a:5560", "without a port"),
        ("host", "invalid host ''"),
        ("metrics_token maybe", "expected yes or no"),
    ],
)
def test_a_wrong_setting_is_named_with_its_line(text, cause):
    with pytest.raises(ConfigError, match=cause):
        parse_settings(text, "f")


def test_an_unexpected_error_is_logged_and_its_text_is_not_sent(caplog):
    @get("/")
    async def broken() -> str:
        raise KeyError("hunter2")

    with TestClient(Litestar([broken], exception_handlers={Exception: error_response}, logging_config=None)) as client:
        answer = client.get("/")
    assert (answer.status_code, answer.json()["error"]) == (500, "internal")
    assert "hunter2" not in answer.text
    assert "KeyError: 'hunter2'" in caplog.text


def test_equal_reads_run_once_and_a_full_queue_is_refused():
    calls, release = [], threading.Event()

    def read():
        calls.append(release.wait(20))
        return b"answer"

    async def flood():
        recent = RecentResults(Threads("reads", count=1, max_waiting=1), keep_s=1)
        accepted = asyncio.gather(*(recent.get(key, read) for key in "ab" * 50))
        with pytest.raises(ApiError, match="2 reads are already pending"):
            await asyncio.create_task(recent.get("c", read))
        release.set()
        return await accepted

    assert asyncio.run(flood()) == [b"answer"] * 100
    assert calls == [True, True]


def test_changes_name_what_differs():
    def status(dc, node_state, *resources):
        return Status("c", dc is not None, dc, (NodeStatus("n1", node_state),), resources, ())

    same, old = ResourceStatus("same", "stopped", ()), ResourceStatus("old", "stopped", ())
    before = status("n1", "online", same, old, ResourceStatus("web", "started", ("n1",)))
    after = status(None, "unclean", same, ResourceStatus("web", "started", ("n2",)))
    assert [(each.subject, each.state, each.nodes) for each in changes(before, after, 0)] == [
        ("c", "lost", ()), ("", "none", ()), ("n1", "unclean", ()), ("web", "started", ("n2",)), ("old", "removed", ()),
    ]  # fmt: skip


@pytest.mark.parametrize(
    ("last_id", "resumed"),
    [("a-3", [4, 5]), ("a-2", [3, 4, 5]), ("a-1", []), ("a-5", []), ("a-9", []), ("b-3", []), ("a-²", []), ("", [])],
)
def test_a_stream_resumes_only_without_a_gap(last_id, resumed):
    log = EventLog("a", capacity=3)
    log.extend(Change(0, "node", "n1", "online") for _ in range(5))
    assert [event.split(b"\n")[0] for event in log.after(log.position(last_id))] == [b"id: a-%d" % n for n in resumed]


def test_a_secret_is_masked_in_texts_but_not_in_names_and_commands():
    def document(known, embedded):
        problem = {"text": f"bad login {known} at db://me:{embedded}/", "remedy": "ha resource set db password=VALUE"}
        problem |= {"code": "test-fails", "subjects": ["test1"], "id": "test-fails:test1"}
        return {"id": "test-db", "nodes": ["test1"], "problems": [problem]}

    shown = masked(document("test", "x@host"), {"test"})
    assert json.dumps(shown) == json.dumps(document("******", "x@host")).replace("me:x", "******")


def sets(kind, *groups):
    inner = "".join(
        f'<resource_set id="s{names}" sequential="{not names.startswith("|")}">'
        + "".join(f'<resource_ref id="{name}"/>' for name in names.strip("|"))
        + "</resource_set>"
        for names in groups
    )
    return f'<rsc_{kind} id="k" score="INFINITY">{inner}</rsc_{kind}>'


@pytest.mark.parametrize(
    ("constraints", "asked", "shown", "edges"),
    [
        ("", "a", "a", ""),
        ("", "y", "gxy", "yx"),
        ('<rsc_colocation id="k" rsc="g" with-rsc="a" score="1"/>', "x", "agxy", "yx ga"),
        (sets("order", "abc"), "a", "abc", "ba cb"),
        (sets("order", "|ab", "cd"), "a", "acd", "dc ca"),
        (sets("colocation", "ab", "cd"), "a", "abcd", "ba dc ad"),
    ],
)
def test_dependencies_follow_constraints_in_both_directions(constraints, asked, shown, edges):
    resources = "".join(map(primitive, "abcd")) + f'<group id="g">{primitive("x")}{primitive("y")}</group>'
    graph = dependencies(etree.fromstring(cib(resources=resources, constraints=constraints)), asked)
    assert "".join(member.id for member in graph.resources) == shown
    assert " ".join(edge.dependent + edge.to for edge in graph.edges) == edges
