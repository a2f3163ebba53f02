# SPDX-License-Identifier: GPL-2.0-or-later
"""usage: survey.py PACKAGE_FILE RELOAD_MARKER [PACKAGE...]

Prints the state of this host as JSON, and changes nothing. The role must recognize a host of another cluster before it
installs anything there, so this script reads the few lines that identify a cluster without the `ha` command.
"""

from __future__ import annotations

import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

NAME = "heartbeat-ha"
OLDEST_RELEASE = "0.3.0~"
HA_CF = "/etc/ha.d/ha.cf"
AUTHKEYS = "/etc/ha.d/authkeys"
COROSYNC_CONF = "/etc/corosync/corosync.conf"
COROSYNC_KEY = "/etc/corosync/authkey"
CIB = "/var/lib/heartbeat/crm/cib.xml"


def output_of(*command: str) -> str | None:
    """Return the command's output, or None if it is not installed or fails."""
    if shutil.which(command[0]) is None:
        return None
    done = subprocess.run(command, capture_output=True, encoding="utf-8", errors="replace", check=False)
    return None if done.returncode else done.stdout.strip()


def succeeds(*command: str) -> bool:
    return output_of(*command) is not None


def lines_of(path: str) -> list[str]:
    """Return the lines of a file that are neither empty nor comments. A missing file has none."""
    text = Path(path).read_text("utf-8-sig", "replace") if os.path.exists(path) else ""
    return [line for line in map(str.strip, text.split("\n")) if line and not line.startswith("#")]


def installed_version(package: str) -> str:
    """Return the version of a package that is completely installed, or ""."""
    found = output_of("dpkg-query", "--show", "--showformat", "${db:Status-Status} ${Version}\n", package) or ""
    return next((line.split()[1] for line in found.splitlines() if line.startswith("installed ")), "")


def is_older(version: str, other: str) -> bool:
    return succeeds("dpkg", "--compare-versions", version, "lt", other)


def package_state(file: str) -> tuple[str, str]:
    """Return "installed", "absent" or "outdated", and the wanted version. Exits if the role cannot get there."""
    if not os.path.exists(file):
        if not (version := re.search(r"\d+\.\d+\.\d+", output_of("ha", "--version") or "")):
            sys.exit("Heartbeat is not installed: set heartbeat_ha_package to the file that `make deb` builds")
        return "installed", version[0]
    if output_of("dpkg-deb", "--field", file, "Package") != NAME:
        sys.exit(f"heartbeat_ha_package is not the package {NAME}: name the file that `make deb` builds")
    wanted, installed = output_of("dpkg-deb", "--field", file, "Version") or "", installed_version(NAME)
    if not installed:
        return "absent", wanted
    if is_older(wanted, installed):
        sys.exit(f"heartbeat_ha_package has version {wanted}, and {installed} is installed: the role never downgrades")
    sums = output_of("dpkg-deb", "--info", file, "md5sums"), output_of("dpkg-query", "--control-show", NAME, "md5sums")
    return "installed" if wanted == installed and sums[0] == sums[1] else "outdated", wanted


def corosync_cluster() -> dict[str, Any] | None:
    """Return the name and the nodes' addresses in corosync.conf, or None if it is missing or Debian's example."""
    text = "\n".join(lines_of(COROSYNC_CONF))

    def values(key: str, within: str) -> list[str]:
        return [value for _, value in sorted(re.findall(rf"^({key})\s*:\s*(.*)", within, re.MULTILINE))]

    entries = re.findall(r"^node\s*\{(.*?)\}", text, re.MULTILINE | re.DOTALL)
    nodes = {"".join(values("name|ring0_addr", each)[:1]).lower(): values(r"ring\d_addr", each) for each in entries}
    if not text or nodes == {"node1": ["127.0.0.1"]}:
        return None
    return {"name": "".join(values("cluster_name", text)), "nodes": nodes}


def key_digests() -> dict[str, list[str]]:
    """Return a digest of each key, by cluster layer."""
    keys = {
        "heartbeat": [" ".join(line.split()[:3]).encode() for line in lines_of(AUTHKEYS) if line[0].isdigit()],
        "corosync": [Path(COROSYNC_KEY).read_bytes() if os.path.exists(COROSYNC_KEY) else b""],
    }
    return {layer: [hashlib.sha256(key).hexdigest() for key in found] for layer, found in keys.items()}


def membership() -> dict[str, Any] | None:
    """Return the cluster as this running node sees it, or None if the node is not a member."""
    if (answer := output_of("ha", "node", "list", "--output-as", "json")) is None:
        return None
    view = json.loads(answer)
    away = [node["name"] for node in view["nodes"] if not node["member"]]
    status = json.loads((away and output_of("ha", "status", "--output-as", "json")) or "{}")
    unclean = [node["name"] for node in status.get("nodes", []) if node["state"] == "unclean"]
    names = [node["name"] for node in view["nodes"]]
    return {"quorum": view["quorum"], "nodes": names, "away": away, "unclean": unclean}


def check_system() -> None:
    """Exit if the role cannot manage this host."""
    if not shutil.which("apt-get") or not os.path.isdir("/run/systemd/system"):
        sys.exit("the role needs apt and systemd")
    for unit in ("pacemaker", "pacemaker_remote"):
        # After `ha commands switch`, pacemaker.service is also active while heartbeat.service runs the node.
        runs = succeeds("systemctl", "is-active", unit) and not succeeds("systemctl", "is-active", "heartbeat")
        if runs or output_of("systemctl", "is-enabled", unit) == "enabled":
            sys.exit(
                f"{unit}.service is running or starts at boot. To move its cluster, see docs/howto/from-pacemaker.md. "
                f"If it is unused, run: systemctl disable --now {unit}"
            )
    if installed_version("heartbeat") or os.path.exists("/etc/ha.d/haresources"):
        sys.exit("Heartbeat 3 or a haresources file is installed: see docs/howto/from-heartbeat.md")


def survey(file: str, marker: str, *packages: str) -> dict[str, Any]:
    check_system()
    package, version = package_state(file)
    if is_older(version, OLDEST_RELEASE):
        sys.exit(f"release {version} is too old for this role: set heartbeat_ha_package to a newer one")
    is_running, corosync = succeeds("rmd", "--status"), corosync_cluster()
    files = [path for path in (HA_CF, AUTHKEYS, CIB) if os.path.lexists(path)]
    return {
        "name": [*lines_of("/etc/ha.d/nodeinfo"), os.uname().nodename][0].lower(),
        "package": package,
        "version": version,
        "missing": [name for name in packages if not installed_version(name)],
        "files": files + ([COROSYNC_CONF] if corosync else []),
        "ha_cf": lines_of(HA_CF),
        "corosync": corosync,
        "key_digests": key_digests(),
        "is_running": is_running,
        "starts_at_boot": succeeds("systemctl", "is-enabled", "heartbeat"),
        "awaits_reload": os.path.exists(marker),
        "view": membership() if is_running else None,
    }


if __name__ == "__main__":
    print(json.dumps(survey(*sys.argv[1:])))
