# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs `make demo` and `make test` as an ordinary user, on a minimal Debian with only Python, make and a C compiler.

    python -m tests.real.programs.bare_debian

Needs root, for the namespaces of that Debian. It gets the files of the last commit, and HA_DEBIAN chooses its version.
"""

from __future__ import annotations

import subprocess
import sys
import tempfile
from pathlib import Path

from tests.documents import REPOSITORY
from tests.lab.hosts import LabError
from tests.lab.machines import images
from tests.lab.machines.layers import CACHE

PREREQUISITES = f"""apt-get update
{images.INSTALL} --no-install-recommends python3 python3-venv make gcc libc6-dev
useradd --create-home --home-dir /srv/user user"""
TRIAL = """
ln -s fd/0 /dev/stdin && ln -s fd/1 /dev/stdout && ln -s fd/2 /dev/stderr
mkdir /srv/user/heartbeat && cd /srv/user/heartbeat && tar -xf /lab/source.tar && chown -R user: .
setpriv --reuid user --regid user --init-groups env HOME=/srv/user PATH=/usr/bin:/bin sh -c 'make demo && make test'
"""


def main() -> int:
    if reason := images.why_not():
        sys.exit(f"cannot run a minimal Debian: {reason}")
    image = images.minimal().extended(f"bare{images.DEBIAN}", PREREQUISITES)
    source = subprocess.check_output(["git", "-C", REPOSITORY, "archive", "HEAD"])
    with tempfile.TemporaryDirectory(prefix="bare-", dir=CACHE) as layer:
        try:
            image.run(TRIAL, {"source.tar": source}, Path(layer))
        except LabError:  # Its text is the end of the log.
            return 1
        finally:
            print(Path(layer, "build.log").read_text(errors="replace"), end="")
    return 0


if __name__ == "__main__":
    sys.exit(main())
