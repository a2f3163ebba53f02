# SPDX-License-Identifier: GPL-2.0-or-later
"""The newest PostgreSQL of conda-forge, in the place where Debian's postgresql-common expects a version's programs."""

from __future__ import annotations

import functools
import json
import subprocess
from pathlib import Path

from tests.lab.machines import images
from tests.lab.machines.layers import Image, cached

CREATE = ("micromamba", "create", "--yes", "--quiet", "--override-channels", "--channel", "conda-forge")


@functools.cache
def release() -> str:
    """Return the newest release, such as "18.6"."""
    plan = json.loads(subprocess.check_output([*CREATE, "--dry-run", "--json", "--name", "newest", "postgresql"]))
    (found,) = (each["version"] for each in plan["actions"]["LINK"] if each["name"] == "postgresql")
    return found


def version() -> str:
    """Return the major version, which the paths have."""
    return release().partition(".")[0]


@functools.cache
def servers() -> Image:
    """Return Debian with that PostgreSQL and a new database, which starts at boot, as after an installation."""
    prefix = f"/usr/lib/postgresql/{version()}"

    def install(layer: Path) -> None:
        place = ["--prefix", f"{layer}/disk{prefix}", "--relocate-prefix", prefix, "--always-copy"]
        subprocess.check_call([*CREATE, *place, f"postgresql=={release()}"], umask=0o022)

    common = images.with_packages(images.debian(), "postgresql-common")
    programs = Image((cached("conda-postgresql", [release().encode()], install), *common.layers), common.debian)
    script = f"""mkdir -p /usr/share/postgresql && ln -s {prefix}/share /usr/share/postgresql/{version()}
pg_createcluster {version()} main"""
    return programs.extended(f"newest-postgresql{common.debian}", script)
