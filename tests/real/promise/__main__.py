# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the script with each release's own code, from the git history, and writes the facts to recorded/."""

from __future__ import annotations

import argparse
import subprocess
import tempfile
from pathlib import Path

from tests.documents import REPOSITORY
from tests.lab.machines.images import RELEASES
from tests.real.promise import recordings, script

FOLDERS = ("ha", "supervisor.d", "resource.d", "docs")


def main() -> None:
    parser = argparse.ArgumentParser("python -m tests.real.promise", description=__doc__)
    parser.add_argument("--release", nargs="+", choices=RELEASES, default=list(RELEASES))
    parser.add_argument("--part", nargs="+", choices=script.PARTS, default=list(script.PARTS))
    options = parser.parse_args()
    for release in options.release:
        with tempfile.TemporaryDirectory() as tree:
            archive = subprocess.check_output(["git", "-C", REPOSITORY, "archive", RELEASES[release], *FOLDERS])
            subprocess.run(["tar", "-x", "-C", tree], input=archive, check=True)
            Path(tree).chmod(0o755)  # The workers do not all run as root.
            for part in (each for each in options.part if release in script.releases_with(each)):
                found = script.play(part, Path(tree), release)
                recordings.store(release, part, found)
                print(f"{release}, {part}: {len(found)} calls with {sum(map(len, found.values()))} facts", flush=True)


if __name__ == "__main__":
    main()
