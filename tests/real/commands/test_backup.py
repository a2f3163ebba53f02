# SPDX-License-Identifier: GPL-2.0-or-later
"""Key rotation, backup, destroy and restore on a running playground."""

import json

import pytest

from tests.real.support.forked_ha import running

pytestmark = pytest.mark.heavy


def test_a_cluster_is_destroyed_and_rebuilt_from_its_backup():
    def run(line, code=0, node="n1"):
        done = cluster.run(node, *line.split(), check=False, timeout_s=300)
        print(f"{node}# {line}\n{done.stdout}{done.stderr}")
        assert done.returncode == code
        return done.stdout + done.stderr if code else done.stdout

    def keys():
        (text,) = {cluster.layout.root(node).authkeys.read_text() for node in cluster.layout.nodes}
        return text

    with running(2, "vm") as cluster:
        saved, first = cluster.folder / "saved", keys()
        cluster.add_recorder("web")
        assert json.loads(run("ha keys rotate --output-as json"))["number"] == 2
        rotated = keys()
        assert first.split()[-1] not in rotated

        run("ha option set maintenance-mode=true")
        assert "web still runs" in run("ha cluster destroy --all --yes", 107)
        run("ha option set maintenance-mode=false")
        run("crm_ticket --ticket site --grant --force")
        run("ha web token create monitoring --role viewer")
        configuration = run("cibadmin --query --scope configuration")
        run(f"ha cluster backup {saved}")
        assert "on n2: a cluster is running" in run(f"ha cluster restore {saved}", 107)
        assert "add --yes" in run("ha cluster destroy --all", 107)
        run("ha cluster destroy --all --yes")
        assert not cluster.where("web") and not list(cluster.layout.root("n2").state_dir.iterdir())

        run(f"ha cluster restore {saved}", node="n2")
        assert "ha cluster restore --confirm" in run("ha status")
        assert not cluster.where("web") and keys() == rotated
        assert "web started on" in run("ha cluster restore --confirm")
        assert run("cibadmin --query --scope configuration") == configuration
        assert "site" not in run("crm_ticket --info") and "monitoring" in run("ha web token list")
