# SPDX-License-Identifier: GPL-2.0-or-later
"""The configurations in docs/examples."""

from __future__ import annotations

import pytest
from lxml import etree

from ha.client.plan.differences import differences
from ha.config.agents import installed_catalog
from ha.config.validation.validator import validate
from ha.root import Root
from tests.examples import FOLDER, configuration_of


@pytest.mark.parametrize("name", sorted(path.stem for path in FOLDER.glob("*.yaml")))
def test_examples_are_valid_except_for_missing_agents(name, short_path):
    findings = validate(etree.fromstring(configuration_of(name)), installed_catalog(Root.choose(short_path)))
    assert [str(each) for each in findings if each.kind != "agent"] == []


PAGES = {"nfs-drbd": "drbd", "nfs-shared-disk": "nfs"}


@pytest.mark.parametrize("name", ["gfs2", "proxy", *PAGES])
def test_a_page_shows_its_example_file_unchanged(name):
    _comment, _, example = (FOLDER / f"{name}.yaml").read_text().partition("\n")
    assert f"```yaml\n{example}```" in (FOLDER.parent / "howto" / f"{PAGES.get(name, name)}.md").read_text()


def test_yaml_and_xml_web_page_differ_only_in_advised_timeouts():
    texts = ((FOLDER / "web-page.xml").read_text(), configuration_of("web-page"))
    xml, yaml = (etree.fromstring(f"<cib>{text}</cib>") for text in texts)
    for operation in yaml.xpath("//op[@name='start' or @name='stop']"):
        operation.getparent().remove(operation)
    assert [(each.kind, each.name) for each in differences(xml, yaml)] in ([], [("section", "resources")])
