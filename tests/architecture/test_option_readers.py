# SPDX-License-Identifier: GPL-2.0-or-later
"""Cluster options are read through their table alone, and the table knows which of them have an effect."""

from __future__ import annotations

import ast
import re
from functools import cache
from pathlib import Path

import pytest

import ha
from ha.cib.language.options import BY_NAME, OPTIONS
from ha.stonith.model.options import USED

PACKAGE = Path(ha.__file__).parent
TABLE = "cib/language/options.py"
SAME_WORD = {
    "cib/model/pacemaker_syntax/table.py": {"remove-after-stop"},
    "config/without_effect.py": {"stonith-timeout"},
    "cli/render/monitor/xml_report.py": {
        "maintenance-mode", "no-quorum-policy", "stonith-enabled", "stop-all-resources", "symmetric-cluster",
        "fencing-enabled",
    },
    "crm/core/dc/fencing.py": {"priority-fencing-delay"},
    "crm/model/status.py": {"shutdown-lock", "takeover-grace"},
    "pe/core/actions/fencing.py": {"priority-fencing-delay"},
    "pe/core/actions/shutdown.py": {"shutdown-lock"},
    "pe/core/configuration/digests.py": {"stonith-timeout"},
    "pe/core/graph/writer.py": {"batch-limit", "cluster-delay", "fencing-timeout", "migration-limit"},
    "pe/core/status/history.py": {"shutdown-lock"},
    "stonith/model/device.py": {"stonith-timeout"},
    "te/model.py": {
        "batch-limit", "cluster-delay", "fencing-timeout", "migration-limit", "shutdown-lock", "stonith-timeout",
    },
}  # fmt: skip
"""Where an option's name is also a name in another format: crm_mon's XML, the graph, the status, device parameters."""
HOLDERS = ("options", "ClusterOptions")
"""The names through which code reaches an option."""


@cache
def sources():
    return {str(path.relative_to(PACKAGE)): path.read_text() for path in PACKAGE.rglob("*.py")}


def raw_names(source):
    """Return the names of options that stand as a string of their own, or in an XPath."""
    texts = [node.value for node in ast.walk(ast.parse(source)) if isinstance(getattr(node, "value", None), str)]
    in_xpaths = [name for text in texts for name in re.findall(r"""@name\s*=\s*['"]([\w-]+)""", text)]
    return {*texts, *in_xpaths} & BY_NAME.keys()


def attributes_read(source):
    return set(re.findall(rf"\b(?:{'|'.join(HOLDERS)})\.(\w+)", source)) & {option.attribute for option in OPTIONS}


@pytest.mark.parametrize("source", ['x.get("stonith-action", "reboot")', """x.find("nvpair[@name='enable-acl']")"""])
def test_a_raw_name_is_recognised(source):
    assert raw_names(source)


def test_no_option_is_read_by_its_name():
    mentions = re.compile("|".join(BY_NAME))
    found = {
        name: raw for name, source in sources().items() if name != TABLE and mentions.search(source)
        if (raw := raw_names(source))
    }  # fmt: skip
    assert found == SAME_WORD, "use an attribute of ClusterOptions"


def test_only_the_reader_collects_the_values_of_option_sets():
    building = {name for name, source in sources().items() if re.search(r"\bClusterOptions\(", source)}
    assert building == {TABLE, "cib/language/option_sets.py"}, "use ha.cib.language.option_sets"


def test_an_option_has_an_effect_exactly_if_it_is_read():
    read = set().union(*(attributes_read(source) for name, source in sources().items() if name != TABLE))
    assert read == {option.attribute for option in OPTIONS if option.has_effect}, "correct has_effect in the table"


def test_stonithd_follows_the_changes_of_every_option_that_it_reads():
    assert attributes_read(sources()["stonith/model/options.py"]) == {option.attribute for option in USED}
