# SPDX-License-Identifier: GPL-2.0-or-later
"""Gives generated files to `corosync -t` and to the configuration check, and prints the verdicts as lines of JSON.

    python -m tests.real.programs.corosync_conf_verdicts SEED RANDOM_FILES VALUES_PER_KEY

It overwrites /etc/corosync and /etc/hosts, so it runs only on the lab host n1.
"""

import json
import os
import random
import subprocess
import sys
from pathlib import Path

from ha import node_config
from ha.client.check.corosync_conf import corosync_findings, link_findings
from ha.heartbeat.model.ha_cf import HaCfError
from ha.root import Root
from tests.real.support.corosync_confs import HOSTS, files_for_every_key, random_files

ROOT = Root("")
UIDGID = Path("/etc/corosync/uidgid.d/test")


def prepare():
    assert os.uname().nodename == "n1" and os.path.ismount("/lab"), "not on a lab host"
    Path("/etc/hosts").write_text(HOSTS)
    Path("/etc/nsswitch.conf").write_text("passwd: files\ngroup: files\nhosts: files\n")
    for folder in (UIDGID.parent, ROOT.config_dir, Path("/var/log/corosync")):
        folder.mkdir(parents=True, exist_ok=True)
    ROOT.ha_cf.write_text("cluster_layer corosync\n")
    ROOT.corosync_authkey.write_bytes(bytes(128))
    Path("/etc/corosync/short").write_bytes(bytes(127))


def our_errors():
    try:
        findings = list(corosync_findings(ROOT, node_config.load(ROOT)))
    except HaCfError as error:
        return list(error.problems)
    return [each.what for each in findings if each.weight == "error"] or [each.what for each in link_findings(ROOT)]


def verdicts(conf, uidgid):
    ROOT.corosync_conf.write_bytes(conf)
    UIDGID.write_bytes(uidgid)
    errors = our_errors()
    theirs = subprocess.run(["corosync", "-t"], capture_output=True, cwd="/", check=False)
    return {
        "files": (conf + uidgid).decode(errors="backslashreplace"),
        "errors": errors,
        "is_refused": theirs.returncode != 0,
        "output": theirs.stderr.decode(errors="replace")[-300:],
    }


def main():
    seed, count, values_per_key = map(int, sys.argv[1:])
    prepare()
    rng = random.Random(seed)
    for files in (*files_for_every_key(rng, values_per_key), *(random_files(rng) for _ in range(count))):
        print(json.dumps(verdicts(*files)))


if __name__ == "__main__":
    main()
