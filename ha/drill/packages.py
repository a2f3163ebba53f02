# SPDX-License-Identifier: GPL-2.0-or-later
"""Asks dpkg or rpm about many files or packages with one call. Sources: dpkg-query(1), rpm(8)."""

from __future__ import annotations

import re
import shutil
import subprocess
from collections import defaultdict
from collections.abc import Collection, Mapping
from functools import cached_property

TIMEOUT_S = 60
_WITHOUT_USR = ("/bin/", "/sbin/", "/lib/", "/lib64/")
"""A package may list a file below one of these links, or below /usr."""


class PackageError(Exception):
    """The package manager cannot be asked."""


class Packages:
    """All methods raise PackageError. On a node without dpkg and rpm, they find nothing."""

    def __init__(self, environment: Mapping[str, str]) -> None:
        self._environment = {"PATH": environment["PATH"], "LC_ALL": "C"}

    @cached_property
    def manager(self) -> str:
        """The name dpkg or rpm, or "". Where dpkg is installed as a mere tool, it does not know itself."""
        if self._has("dpkg-query") and self._lines("dpkg-query", "--show", "dpkg"):
            return "dpkg"
        return "rpm" if self._has("rpm") else ""

    def owners(self, paths: Collection[str]) -> dict[str, str]:
        """Return the package of each of these files that has one."""
        spellings = sorted({each for path in paths for each in _spellings(path)})
        if not spellings or not self.manager:
            return {}
        if self.manager == "dpkg":
            lines = self._lines("dpkg-query", "--search", *(re.sub(r"[][*?\\]", r"\\\g<0>", x) for x in spellings))
            found = (re.fullmatch(r"([^\s:,]+)(?::\S+)?(?:, \S+)*: (/.*)", line) for line in lines)
        else:
            lines = self._lines("rpm", "--query", "--file", "--queryformat", r"[%{=NAME} %{FILENAMES}\n]", *spellings)
            found = (re.fullmatch(r"(\S+) (/.*)", line) for line in lines)
        known = {each[2]: each[1] for each in found if each}
        return {path: known[each] for path in paths for each in _spellings(path) if each in known}

    def versions(self, names: Collection[str]) -> dict[str, str]:
        """Return the version of each of these packages that is installed."""
        rows = self._rows(
            names, r"${Package}\t${db:Status-Status}\t${Version}\n",
            r"%{NAME}\tinstalled\t%{EPOCHNUM}:%{VERSION}-%{RELEASE}\n",
        )  # fmt: skip
        found = (row.split("\t") for row in rows if "\t" in row)
        absent = ("not-installed", "config-files")
        return {name: version.removeprefix("0:") for name, state, version in found if state not in absent}

    def configuration_files(self, names: Collection[str]) -> dict[str, list[str]]:
        """Return the files that each of these packages marks as its configuration."""
        rows = self._rows(names, r"${Package}\n${Conffiles}\n", r"%{NAME}\n[ %{FILENAMES} %{FILEFLAGS:fflags}\n]")
        found, name = defaultdict(list), ""
        for row in rows:
            if not row.startswith(" "):
                name = row
            elif (file := re.fullmatch(r" (/\S+) (\S+)", row)) and (self.manager == "dpkg" or "c" in file[2]):
                found[name].append(file[1])
        return found

    def _rows(self, names: Collection[str], for_dpkg: str, for_rpm: str) -> list[str]:
        if not names or not self.manager:
            return []
        if self.manager == "dpkg":
            return self._lines("dpkg-query", "--show", f"--showformat={for_dpkg}", "--", *sorted(names))
        return self._lines("rpm", "--query", "--queryformat", for_rpm, "--", *sorted(names))

    def _has(self, program: str) -> bool:
        return shutil.which(program, path=self._environment["PATH"]) is not None

    def _lines(self, program: str, *arguments: str) -> list[str]:
        try:
            done = subprocess.run(
                [program, *arguments], env=self._environment, stdin=subprocess.DEVNULL, capture_output=True,
                encoding="utf-8", errors="replace", timeout=TIMEOUT_S, check=False,
            )  # fmt: skip
        except (OSError, subprocess.TimeoutExpired) as error:
            raise PackageError(f"{program} does not answer") from error
        # For names that it does not know, dpkg-query exits with 1, and rpm with their number.
        has_failed = done.returncode > 1 if program == "dpkg-query" else "error: cannot open" in done.stderr
        if has_failed or done.returncode < 0:
            raise PackageError(f"{program} has failed: {done.stderr.strip()[:200]}")
        return done.stdout.splitlines()


def _spellings(path: str) -> list[str]:
    short = path.removeprefix("/usr")
    return [short, f"/usr{short}"] if short.startswith(_WITHOUT_USR) else [path]
