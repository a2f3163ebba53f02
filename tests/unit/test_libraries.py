# SPDX-License-Identifier: GPL-2.0-or-later
"""The lock files in init/libraries against pyproject.toml, and the list of libraries that an installation gets."""

from __future__ import annotations

import re
import subprocess
import sys
import tomllib
from importlib import metadata

import pytest
from cryptography.hazmat.backends.openssl import backend
from lxml import etree
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from tests.documents import REPOSITORY

LIBRARIES = REPOSITORY / "init" / "libraries"
DECLARED = tomllib.loads((REPOSITORY / "pyproject.toml").read_text())
NEEDED = {
    "runtime": [*DECLARED["project"]["dependencies"], *DECLARED["project"]["optional-dependencies"]["web"]],
    "build": DECLARED["build-system"]["requires"],
}


def entries(lock: str) -> list[str]:
    text = (LIBRARIES / f"{lock}.txt").read_text().replace("\\\n", "")
    return [line for line in map(str.strip, text.splitlines()) if line and not line.startswith("#")]


@pytest.mark.parametrize("python", ["3.11", "3.12", "3.13", "3.14"])
@pytest.mark.parametrize("lock", NEEDED)
def test_the_locked_versions_satisfy_pyproject(lock: str, python: str) -> None:
    environment = {"python_version": python, "python_full_version": f"{python}.0"}
    pins = (Requirement(entry.partition("--hash")[0]) for entry in entries(lock))
    versions = {
        canonicalize_name(pin.name): str(pin.specifier).removeprefix("==")
        for pin in pins
        if pin.marker is None or pin.marker.evaluate(environment)
    }
    for needed in map(Requirement, NEEDED[lock]):
        version = versions.get(canonicalize_name(needed.name))
        assert version is not None and version in needed.specifier, f"{needed} is locked at {version}: run make lock"


@pytest.mark.parametrize("lock", ["runtime", "build", "compiler", "site"])
def test_a_lock_file_has_only_exact_versions_with_hashes(lock: str) -> None:
    assert entries(lock)
    for entry in entries(lock):
        assert re.fullmatch(r"[\w.-]+==[\w.]+( ; .*?)?( +--hash=sha256:[0-9a-f]{64})+", entry), entry
    assert "://" not in (LIBRARIES / f"{lock}.txt").read_text(), "the index is the builder's choice"


def test_the_list_has_versions_and_licences_also_of_what_is_inside_the_wheels() -> None:
    listed = subprocess.check_output([sys.executable, "-I", LIBRARIES / "inventory.py"], text=True)
    rows = {row[0]: row[1:] for row in (line.split(maxsplit=2) for line in listed.partition("\n\n")[2].splitlines())}
    assert rows["msgspec"][0] == metadata.version("msgspec") and "BSD" in rows["msgspec"][1]
    assert "Apache" in rows["python-daemon"][1], "its field License holds a whole text"
    assert "ha" not in rows
    if all("manylinux" in metadata.distribution(name).read_text("WHEEL") for name in ("lxml", "cryptography")):
        assert rows["libxml2"] == ["{}.{}.{}".format(*etree.LIBXML_VERSION), "MIT"]
        assert f"OpenSSL {rows['OpenSSL'][0]} " in backend.openssl_version_text()
