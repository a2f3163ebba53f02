# SPDX-License-Identifier: GPL-2.0-or-later
"""A wheel holds the files that pyproject.toml lists. No other quick test builds one."""

import tomllib
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[2]
SETUPTOOLS = tomllib.loads((REPOSITORY / "pyproject.toml").read_text())["tool"]["setuptools"]


def matches(folder, patterns):
    return {path for pattern in patterns for path in folder.glob(pattern)}


def files_below(folder):
    return {path for path in (REPOSITORY / folder).rglob("*") if path.is_file()}


def test_data_files_name_every_example_and_no_folder():
    listed = set().union(*(matches(REPOSITORY, patterns) for patterns in SETUPTOOLS["data-files"].values()))
    assert [path for path in listed if not path.is_file()] == []  # setuptools fails on a folder
    assert files_below("docs/examples") <= listed


def test_package_data_names_the_whole_console():
    console = files_below("ha/mgmtd/console")
    assert console
    assert console <= matches(REPOSITORY / "ha", SETUPTOOLS["package-data"]["ha"])
