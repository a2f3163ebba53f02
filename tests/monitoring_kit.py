# SPDX-License-Identifier: GPL-2.0-or-later
"""The files of docs/examples/monitoring."""

import json
import shutil

import pytest
from ruamel.yaml import YAML

from tests.examples import FOLDER

KIT = FOLDER / "monitoring"


def needs(program):
    return pytest.mark.skipif(shutil.which(program) is None, reason=f"{program} is not installed")


def read_yaml(name):
    return YAML(typ="safe").load(KIT / name)


def rules():
    return [rule for group in read_yaml("rules.yml")["groups"] for rule in group["rules"]]


def dashboard():
    return json.loads((KIT / "grafana-dashboard.json").read_text())


def panel_queries():
    """Return (title, query) of each query in the dashboard."""
    return [(panel["title"], target["expr"]) for panel in dashboard()["panels"] for target in panel["targets"]]
