# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha problem`, and what an acceptance does to the status and to the configuration, on a CIB file."""

import json
import time

import pytest
from click.testing import CliRunner
from lxml import etree

from ha.cib.language.acceptances import Acceptance, acceptances_in, pair_name, pair_value
from ha.cli.ha.root_group import main
from ha.client import acceptances, changes, configuration, exporting, history, proposals
from ha.client.status.reading import read_status
from ha.config.convert import extensions
from ha.config.convert.model import Remarks
from ha.root import Root
from tests.unit.pe.small_cib import absent, cib, operation, primitive

ID = "no-fencing"
FAILED = "operation-failed:web,monitor"


def failed_on(node):
    history = operation("web", "start", node, call=1) + operation(
        "web", "monitor", node, interval_ms=1000, call=2, rc=1
    )
    return {node: {"web": history}}


@pytest.fixture
def file(short_path, monkeypatch):
    path = short_path / "cib.xml"
    path.write_bytes(
        cib().replace(b'<cluster_property_set id="o"', b'<cluster_property_set id="cib-bootstrap-options"')
    )
    monkeypatch.setenv("CIB_file", str(path))
    monkeypatch.setenv("HA_ROOT", str(short_path))
    return path


@pytest.fixture
def root(file):
    return Root.choose()


def ha(*words, code=0):
    result = CliRunner().invoke(main, words, catch_exceptions=False)
    assert result.exit_code == code, result.output
    return result.output


def counted(root):
    return [each.id for each in read_status(root).problems]


def set_history(file, *history):
    stored = etree.fromstring(file.read_bytes())
    stored.replace(stored.find("status"), etree.fromstring(cib(history=history)).find("status"))
    file.write_bytes(etree.tostring(stored))


def test_an_accepted_warning_is_listed_and_does_not_count_until_it_is_reopened(root):
    assert "accept it by its id: ha problem list" in ha("status", "--check")
    ha("status", "--check", "--strict", code=1)
    ha("status", "--strict", code=1)
    assert ha("problem", "list").startswith(f"{ID}\n  warning: ")

    assert ha("problem", "accept", ID) == f"Accepted {ID}, until: ha problem reopen {ID}\n"
    assert f"do not count for the verdict:\n  {ID} (accepted by " in ha("status", "--check", "--strict")
    listed = json.loads(ha("problem", "list", "--output-as", "json"))
    (accepted,) = listed["accepted"]
    assert (listed["problems"], accepted["problem"]["code"], accepted["expires_at_s"]) == ([], ID, None)
    assert ha("problem", "accept", ID) == f"{ID} is already accepted.\n"

    assert ha("problem", "reopen", ID) == f"Reopened {ID}.\n"
    assert (counted(root), read_status(root).accepted) == ([ID], ())
    assert ha("problem", "reopen", ID) == f"{ID} is not accepted.\n"


def test_a_dry_run_names_the_warning_and_changes_nothing(file):
    before = file.read_bytes()
    assert f"+ accepted warning {ID}" in ha("problem", "accept", ID, "--dry-run")
    assert file.read_bytes() == before


def test_an_acceptance_expires_without_a_write_and_the_next_one_deletes_it(root, file, monkeypatch):
    file.write_bytes(cib(resources=primitive("web"), history=[failed_on("n1")]))
    ha("problem", "accept", ID, "--for", "2d")
    now = time.time()
    monkeypatch.setattr(time, "time", lambda: now + 2 * 86_400 - 60)
    assert ID not in counted(root)
    monkeypatch.setattr(time, "time", lambda: now + 2 * 86_400 + 2)
    assert ID in counted(root) and read_status(root).accepted == ()
    ha("problem", "accept", FAILED)
    assert pair_name(FAILED) in file.read_text() and pair_name(ID) not in file.read_text()


def test_accepting_again_replaces_the_lifetime_and_records_the_author(root):
    ha("problem", "accept", ID, "--for", "1h")
    with changes.written_by("token ann"):
        proposals.commit(root, acceptances.accept(root, ID))
    assert [(each.user, each.expires_at_s) for each in read_status(root).accepted] == [("token ann", None)]


def test_an_acceptance_stays_while_its_warning_is_absent_and_does_not_cover_another_node(root, file):
    file.write_bytes(cib(resources=primitive("web"), history=[failed_on("n1")]))
    ha("problem", "accept", FAILED)
    set_history(file, absent("web", ["n1", "n2"]))
    assert f"absent now; to end the acceptance: ha problem reopen {FAILED}" in ha("problem", "list")
    set_history(file, failed_on("n1"))
    assert FAILED not in counted(root)

    set_history(file, failed_on("n1"), failed_on("n2"))
    assert FAILED in counted(root) and "counts again, because it has spread" in ha("problem", "list")
    ha("problem", "accept", FAILED)
    set_history(file, failed_on("n2"))
    assert FAILED not in counted(root)


@pytest.mark.parametrize(
    ("words", "code", "message"),
    [
        (("accept", "resource-not-running:web"), 64, "it is an error and not a warning: web is not running"),
        (("accept", "no-fenceing"), 105, "did you mean no-fencing?"),
        (("accept", "resource-not-running"), 105, "did you mean resource-not-running:web?"),
        (("accept", "x" * 9_000), 105, "ha problem list"),
        (("accept", ID, "--for", "soon"), 64, "invalid duration 'soon'"),
        (("accept", ID, "--for", "0"), 64, "expected at least one second"),
        (("reopen", "node-standby:n1"), 105, "no warning with the id 'node-standby:n1' is accepted"),
    ],
)
def test_what_cannot_be_accepted_is_refused(file, words, code, message):
    file.write_bytes(before := cib(resources=primitive("web"), history=[absent("web", ["n1", "n2"])]))
    assert message in ha("problem", *words, code=code)
    assert file.read_bytes() == before


def test_an_acceptance_is_no_part_of_the_exported_or_checked_configuration(root, file, tmp_path):
    exported, options = exporting.export_yaml(root), ha("option", "list")
    ha("problem", "accept", ID)
    assert (exporting.export_yaml(root), ha("option", "list")) == (exported, options)
    assert "ha-accepted" not in CliRunner().invoke(main, ["config", "check"]).output
    (form := tmp_path / "cluster.yaml").write_text(exported)
    assert configuration.plan_form(root, configuration.read(form)).plan.is_empty
    form.write_text("options: {}\n")
    configuration.apply(root, configuration.plan_form(root, configuration.read(form)).plan)
    assert [each.id for each in read_status(root).accepted] == [ID]


def test_a_rollback_neither_deletes_nor_revives_an_acceptance(root):
    ha("problem", "accept", ID)
    accepted, first = (each.name for each in history.revisions(root))
    assert [(each.kind, each.name) for each in history.diff(root, first)] == [("accepted warning", ID)]
    assert history.plan_restore(root, first).is_empty
    ha("problem", "reopen", ID)
    assert history.plan_restore(root, accepted).is_empty


def test_the_way_back_to_pacemaker_names_an_acceptance():
    pair = etree.Element("nvpair", name=pair_name(ID), value=pair_value(Acceptance(ID, (), "root", 1)))
    assert extensions.remark_on_option(pair, remarks := Remarks())
    assert "Pacemaker ignores that the warning no-fencing is accepted" in str(remarks.made)


def test_the_stored_form_keeps_any_name_and_skips_later_fields():
    stored = Acceptance("sbd:a=20b", ("a b", "c,d=%"), "token é", 5, 9)
    assert acceptances_in({"ha-accepted-1": f"{pair_value(stored)} later=1 flag"}, 8) == {"ha-accepted-1": stored}


@pytest.mark.parametrize("value", ["", "x", "x at=", "x at=²", "x at=1 until=", "x at=1 until=never", f"x at={10**20}"])
def test_a_damaged_pair_accepts_nothing(value):
    assert acceptances_in({"ha-accepted-1": value}, 0) == {}
