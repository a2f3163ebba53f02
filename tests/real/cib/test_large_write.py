# SPDX-License-Identifier: GPL-2.0-or-later
"""A write that takes longer than the hang deadline completes, and no worker is killed as hung."""

import pytest

from tests.bench.growth import AGENT
from tests.real.support import cluster

pytestmark = pytest.mark.heavy


def test_writing_ten_thousand_primitives_kills_no_worker(tmp_path):
    inside = '<operations><op id="r{0}-m" name="monitor" interval="10s"/></operations>'
    resources = "".join(f'<primitive id="r{i}" {AGENT}>{inside.format(i)}</primitive>' for i in range(10_000))
    (tmp_path / "resources.xml").write_text(f"<resources>{resources}</resources>")
    with cluster.running(2, "fast") as c:
        c.run("n1", "crm_attribute", "-n", "enable-startup-probes", "-v", "false")
        c.run("n1", "crm_attribute", "-t", "rsc_defaults", "-n", "target-role", "-v", "Stopped")
        c.settle()
        before = [c.workers(node) for node in c.layout.nodes]
        c.run("n2", "cibadmin", "--create", "--scope", "resources", "--xml-file", str(tmp_path / "resources.xml"))
        c.settle(timeout_s=120)
        assert "r9999" in c.run("n1", "cibadmin", "--query", "--xpath", "//primitive[@id='r9999']").stdout
        assert [c.workers(node) for node in c.layout.nodes] == before
