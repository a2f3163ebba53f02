# SPDX-License-Identifier: GPL-2.0-or-later
"""A saved configuration neither brings back nor removes a record of where the latest data is."""

import pytest
from click.testing import CliRunner
from lxml import etree

from ha.cib.language.databases import sole_copy_marks
from ha.cib.language.drbd_bans import drbd_bans_in
from ha.cli.ha.root_group import main
from ha.client import changes, configuration, history, nodes
from ha.client.proposals import commit
from tests.unit.fake_node import named_root, running_node
from tests.unit.pe.small_cib import cib, primitive

MARK = "db-sole-copy"
MOVES = [("n1", None), (None, "n1"), ("n1", "n2"), ("n1", "n1")]
"""The marked node when the configuration was saved, and now."""


def change(root, marked, rack):
    """Mark only this node, and change an ordinary attribute."""
    for node in ("n1", "n2"):
        values = {MARK: "true"} if node == marked else {MARK: None} if (node, MARK) in marks(root) else {}
        values |= {"rack": rack} if node == "n2" else {}
        if values:
            commit(root, nodes.set_attributes(root, node, values), wait=False)


def marks(root):
    return sole_copy_marks(changes.current_cib(root).find("configuration"))


def assert_restored(root, marked):
    assert marks(root) == ({(marked, MARK)} if marked else set())
    assert changes.current_cib(root).xpath("//nvpair[@name='rack']/@value") == ["old"]


def ha(root, *arguments):
    done = CliRunner().invoke(main, [*arguments, "--root", str(root.path("/"))])
    assert done.exit_code == 0, done.output
    return done.output


@pytest.fixture
def live(short_path):
    with running_node(short_path / "node", cib()) as node:
        yield node.root


@pytest.fixture
def on_file(tmp_path, monkeypatch):
    (file := tmp_path / "stored.xml").write_bytes(cib(resources=primitive("disk")))
    monkeypatch.setenv("CIB_file", str(file))
    return named_root(tmp_path)


@pytest.mark.parametrize(("then", "now"), MOVES)
def test_a_restore_keeps_the_marks(on_file, then, now):
    change(on_file, then, "old")
    saved = history.revisions(on_file)[0].name
    change(on_file, now, "new")
    changes.write(on_file, history.plan_restore(on_file, saved))
    assert_restored(on_file, now)


@pytest.mark.parametrize(("then", "now"), MOVES)
def test_an_old_export_keeps_the_marks(live, then, now):
    change(live, then, "old")
    form = configuration.parse_form(ha(live, "config", "export").encode(), "old.yaml")
    change(live, now, "new")
    plan, warnings = configuration.plan_form(live, form)
    configuration.apply(live, plan)
    assert_restored(live, now)
    assert [f"--node n1 --name {MARK} --update true" in each for each in warnings] == [True] * (then not in (None, now))
    assert configuration.plan_form(live, form).plan.is_empty


@pytest.mark.parametrize(("then", "now"), MOVES)
def test_a_plan_of_an_old_cib_keeps_the_marks(live, tmp_path, then, now):
    change(live, then, "old")
    saved = changes.current_cib(live)
    change(live, now, "new")
    saved.attrib.update(changes.current_cib(live).attrib)
    (tmp_path / "old.xml").write_bytes(etree.tostring(saved))
    shown = ha(live, "plan", "--cib", str(tmp_path / "old.xml"), "--save", str(tmp_path / "plan"))
    assert ("is left as it is" in shown) == (then != now)
    assert MARK not in (tmp_path / "plan").read_text()
    ha(live, "apply", "--yes", str(tmp_path / "plan"))
    assert_restored(live, now)


@pytest.mark.parametrize(
    "text",
    [
        f"nodes: {{n1: {{attributes: {{{MARK}: true, rack: a}}}}}}",
        f"""<configuration><nodes><node id="1" uname="n1"><instance_attributes id="a">
        <nvpair id="m" name="{MARK}" value="true"/><nvpair id="r" name="rack" value="a"/>
        </instance_attributes></node></nodes></configuration>""",
    ],
    ids=["yaml", "xml"],
)
def test_a_new_cluster_begins_without_the_mark_of_its_file(tmp_path, text):
    (file := tmp_path / "old").write_text(text)
    initial = configuration.read_initial(named_root(tmp_path), file, ["n1", "n2"])
    assert etree.fromstring(initial.xml).xpath("nodes//nvpair/@name") == ["rack"]
    assert any(f"--node n1 --name {MARK} --update true" in each for each in initial.warnings)


@pytest.mark.parametrize(("then", "now"), MOVES)
def test_a_restore_keeps_the_bans_of_drbd(on_file, then, now):
    def ban(node):
        def edit(document):
            values = {"id": "drbd-fence-by-handler-disk", "rsc": "disk", "node": node or "", "score": "-INFINITY"}
            document.find("configuration/constraints")[:] = [etree.Element("rsc_location", values)] if node else []

        changes.write(on_file, changes.plan_edit(on_file, edit))

    ban(then)
    change(on_file, None, "old")
    saved = history.revisions(on_file)[0].name
    ban(now)
    change(on_file, None, "new")
    changes.write(on_file, history.plan_restore(on_file, saved))
    assert_restored(on_file, None)
    assert [each.get("node") for each in drbd_bans_in(changes.current_cib(on_file))] == ([now] if now else [])
