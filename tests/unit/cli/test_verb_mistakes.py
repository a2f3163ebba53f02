# SPDX-License-Identifier: GPL-2.0-or-later
"""What people and scripts give to the verbs: an option takes effect, or the command warns of it or refuses it."""

import shlex

import pytest
from click.testing import CliRunner
from lxml import etree

from ha.cli.ha.root_group import main
from ha.client import constraints, nodes, options, resources
from ha.client.errors import ClientError
from ha.client.proposals import commit
from ha.root import Root
from tests.unit.pe.small_cib import cib, primitive


@pytest.fixture
def file(tmp_path, short_path, monkeypatch):
    path = tmp_path / "cib.xml"
    path.write_bytes(cib(resources=primitive("a") + primitive("b"), transient={"n2": {"rack": "7"}}))
    monkeypatch.setenv("CIB_file", str(path))
    monkeypatch.setenv("HA_ROOT", str(short_path))
    return path


def ha(line, code=0):
    result = CliRunner().invoke(main, shlex.split(line), catch_exceptions=False)
    assert result.exit_code == code, result.output
    return result.output


def found(file, xpath):
    return etree.parse(file).xpath(xpath)


@pytest.mark.parametrize(
    ("words", "option"),
    [
        ("--clone", "clone-max=2"),
        ("--clone", "interleave=true"),
        ("--clone --group g", "clone-node-max=1"),
        ("--promotable", "promoted-max=2"),
        ("--promotable", "notify=true"),
    ],
)
def test_a_clones_option_is_set_on_the_clone(file, words, option):
    ha(f"resource create x Dummy {words} --meta {option} --meta priority=5")
    name, value = option.split("=")
    assert found(file, f"//clone/meta_attributes/nvpair[@name='{name}']/@value") == [value]
    assert found(file, "//primitive[@id='x']/meta_attributes/nvpair/@name") == ["priority"]


def test_a_clones_option_that_is_set_by_the_primitives_name_reaches_the_clone(file):
    ha("resource create x Dummy --clone")
    ha("resource set x --meta clone-max=1")
    assert found(file, "//clone/meta_attributes/nvpair[@name='clone-max']/@value") == ["1"]


@pytest.mark.parametrize(
    ("line", "score"),
    [
        ("location a n2 -INFINITY", "-INFINITY"),
        ("location a n2 -100", "-100"),
        ("location a n2 50", "50"),
        ("location a n2 --score -inf", "-INFINITY"),
        ("colocation a with b -INFINITY", "-INFINITY"),
        ("colocation a b 10", "10"),
    ],
)
def test_a_score_may_be_the_last_operand(file, line, score):
    ha(f"constraint {line}")
    assert found(file, "//constraints/*/@score") == [score]


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        ('constraint location a n1 --score ""', "--score is empty"),
        ("constraint location a n1 5 --score 6", "given twice"),
        ("constraint location a n1 n2", "invalid score 'n2'"),
        ('resource ban a ""', "(NODE) is empty"),
        ('resource move a ""', "(NODE) is empty"),
        ('resource cleanup ""', "(NAME) is empty"),
        ('resource create x Dummy --group ""', "--group is empty"),
        ('node standby ""', "(NODE) is empty"),
    ],
)
def test_an_empty_or_ambiguous_argument_is_refused(file, line, cause):
    before = file.read_bytes()
    assert cause in ha(line, code=2)
    assert file.read_bytes() == before


@pytest.mark.parametrize(
    ("line", "warning"),
    [
        ("resource create x Dummy --meta clone-max=2", "clone-max has no effect"),
        ("resource set a state=", "the value of state is empty"),
        ("resource set a state=/a --unset state", "--unset state has no effect"),
        ("resource stop a --no-wait --timeout 5s", "--timeout has no effect with --no-wait"),
        ("constraint location a n1 --role Promoted", "a is not promotable"),
        ("constraint colocation a with b --with-role Promoted", "b is not promotable"),
        ("constraint colocation a with b 0", "the score 0 has no effect"),
        ("node attribute n1 standby=maybe", "expected true or false"),
        ("node attribute n1 standby=maybe --transient", "expected true or false"),
        ("node attribute n1 stanby=on", "did you mean 'standby'"),
        ("node attribute n2 rack=8", "the transient value '7' overrides it"),
        ("node attribute n1 --dry-run", "--dry-run has no effect"),
    ],
)
def test_a_command_warns_of_what_has_no_effect(file, line, warning):
    assert any(each.startswith("warning: ") and warning in each for each in ha(line).splitlines())


@pytest.mark.parametrize(
    "line", ["resource set a state=/a", "node attribute n1 standby=on rack=8", "resource ban a n1"]
)
def test_an_ordinary_command_gives_no_warning(file, line):
    assert "warning" not in ha(line)


def test_programs_may_give_numbers_and_booleans(file):
    root = Root.choose(None)
    commit(root, resources.set_values(root, "a", {"op_sleep": 2}, {"is-managed": False}))
    commit(root, options.set_options(root, {"batch-limit": 4, "maintenance-mode": True}))
    commit(root, nodes.set_attributes(root, "n1", {"weight": 1.5}))
    commit(root, constraints.location(root, "a", "n1", score=0))
    values = {each.get("name"): each.get("value") for each in found(file, "//configuration//nvpair")}
    wanted = {"op_sleep": "2", "is-managed": "false", "batch-limit": "4", "maintenance-mode": "true", "weight": "1.5"}
    assert wanted.items() <= values.items()
    assert found(file, "//rsc_location/@score") == ["0"]


def test_a_value_of_another_type_is_refused(file):
    with pytest.raises(ClientError, match="invalid value of type list"):
        resources.set_values(Root.choose(None), "a", {"state": ["/a"]})
