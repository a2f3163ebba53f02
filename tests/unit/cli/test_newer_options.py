# SPDX-License-Identifier: GPL-2.0-or-later
"""What crm_attribute, attrd_updater and crm_resource have gained since Pacemaker 2.1.5, and a timeout's exit code."""

import shlex
from types import SimpleNamespace

import pytest
from lxml import etree

from ha.cli.compat import attrd_updater, crm_attribute, crm_resource, stonith_admin
from ha.client.errors import ClientError
from tests.unit.cli.two_nodes import cib, primitive


@pytest.fixture
def stored(short_path, monkeypatch):
    """Set up a CIB file, and return a function that evaluates an XPath on it."""
    path = short_path / "cib.xml"
    path.write_text(cib(f'<clone id="c">{primitive("web", "Dummy", {"state": "x"})}</clone>'))
    monkeypatch.setenv("HA_ROOT", str(short_path))
    monkeypatch.setenv("CIB_file", str(path))
    return lambda xpath: etree.parse(path).xpath(xpath)


def call(tool, *lines, code=0):
    for line in lines:
        assert tool.main(shlex.split(line)) == code, line


@pytest.mark.parametrize(
    ("change", "permanent", "transient"),
    [
        ("-P ^site -v 7", ["1", "1"], ["7"]),
        ("-P ^site -D", ["1", "1"], []),
        ("-P ^site-b -v 7", ["1", "7"], ["1"]),
        ("-P ^site-b -D", ["1"], ["1"]),
        ("-P ^site-b -l reboot -D", ["1", "1"], ["1"]),
        ("-P ^site -l forever --score -v value+=2 --wait=cluster", ["3", "3"], ["1"]),
    ],
)
def test_a_pattern_without_a_lifetime_prefers_transient_attributes(stored, change, permanent, transient):
    call(crm_attribute, "-N n1 -n site-a -v 1", "-N n1 -n site-b -v 1", "-N n1 -n site-a -l reboot -v 1")
    call(crm_attribute, f"-N n1 {change}")
    assert (stored("//nodes//@value"), stored("//status//@value")) == (permanent, transient)


def test_transient_utilization_in_a_file(stored, capsys):
    call(crm_attribute, *(f"-N n1 -z -l reboot -n cpu {command}" for command in ("-v 3", "-Gq")))
    assert stored("//status//utilization//@value") == capsys.readouterr().out.split() == ["3"]
    call(crm_attribute, "-N n1 -z -l reboot -n cpu -D")
    assert not stored("//status//nvpair")


@pytest.mark.parametrize("line", ["-P a -Q", "-P a", "-P a -n a -D", "-P ( -D", "-n a -D --wait=ever"])
def test_bad_usage_of_attrd_updater(stored, line):
    call(attrd_updater, line, code=64)


@pytest.mark.parametrize("resource", ["web", "c"])
def test_an_xml_attribute_is_set_read_and_deleted(stored, capsys, resource):
    call(crm_resource, f"-Q -r {resource} --element -p description -v '<é> & C++'")
    call(crm_resource, f"-r {resource} --element -g description")
    assert capsys.readouterr().out == "<é> & C++\n"
    assert stored("//*[@description]/@id") == [resource]
    call(crm_resource, *[f"-r {resource} --element -d description"] * 2)
    assert (stored("//@description"), stored("//clone/primitive//@value")) == ([], ["x"])


@pytest.mark.parametrize(
    ("line", "code"), [("-d id", 105), ("-p id -v b", 105), ("-d type", 78), ("-g {", 64), ("-m -p a -v b", 64)]
)
def test_a_bad_change_of_an_element_changes_nothing(stored, line, code):
    before = stored("//@*")
    call(crm_resource, f"-r web --element {line}", code=code)
    assert stored("//@*") == before


@pytest.mark.parametrize(("version", "reported"), [("2.32", []), ("2.37", ["5"])])
def test_a_change_is_reported_if_the_schemas_allow_it(stored, tmp_path, monkeypatch, capsys, version, reported):
    (tmp_path / "api").mkdir()
    (tmp_path / f"api/api-result-{version}.rng").touch()
    monkeypatch.setenv("PCMK_schema_directory", str(tmp_path))
    call(crm_resource, "-r c -m -p priority -v 5 --output-as=xml")
    root = etree.fromstring(capsys.readouterr().out)
    assert root.xpath("resource-settings/clone[@id='c']/meta_attributes/nvpair/@value") == reported


@pytest.mark.parametrize(("failure", "took_s", "code"), [(1, 6, 1), (1, 7, 124), (105, 9, 105)])
def test_a_fencing_that_fails_after_its_timeout_has_timed_out(stored, monkeypatch, failure, took_s, code):
    def fence(*_, **__):
        raise ClientError(failure, "n2 was not fenced")

    monkeypatch.delenv("CIB_file")
    monkeypatch.setattr(stonith_admin, "fence", fence)
    monkeypatch.setattr(stonith_admin, "time", SimpleNamespace(monotonic=iter((0, took_s)).__next__))
    call(stonith_admin, "--fence n2 --timeout 5 --delay 2", code=code)
