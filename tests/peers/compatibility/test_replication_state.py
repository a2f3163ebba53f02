# SPDX-License-Identifier: GPL-2.0-or-later
"""No tool that loads an old configuration moves the mark of a database's sole copy."""

from tests.real.support.client_host import skip_unless
from tests.real.support.lab_cluster import PLACES, host_of, running_in

pytestmark = [skip_unless("pcs"), skip_unless("crm")]
MARK = "db-sole-copy"
SAVE = """cibadmin --query >old.xml; crm configure save old.crm; ha config export >old.yaml
crm_shadow --batch --create old"""
LOADS = (
    "cibadmin --replace --scope configuration --xml-file old.xml",
    "crm_shadow --commit old --force",
    "pcs cluster cib-push old.xml --config",
    "cibadmin --query >now.xml; pcs cluster cib-push old.xml diff-against=now.xml",
    "crm --force configure load replace old.crm",
    "crm --force configure load update old.crm",
    "ha apply --yes old.yaml",
    "cibadmin --erase --force; cibadmin --replace --scope configuration --xml-file old.xml",
)


def test_an_old_configuration_returns_without_its_mark():
    with running_in(PLACES[0]) as running:
        running.settle()
        host, (first, second, _) = host_of(running), running.layout.nodes

        def shell(script):
            folder = str(host.folder)
            done = host.run("sh", "-ec", f"cd {folder}; {script}", CIB_shadow_dir=folder)
            assert done.returncode == 0, f"{script}\n{done.stdout}\n{done.stderr}"

        shell(f"crm_attribute --node {first} --name {MARK} --update true; ha node attribute {first} rack=old")
        shell(SAVE)
        shell(f"crm_attribute --node {first} --name {MARK} --delete; ha node attribute {second} {MARK}=true")
        for load in LOADS:
            shell(f"crm_attribute --node {first} --name rack --update new; {load}")
            assert [each.get("uname") for each in host.cib(f"//node[*/nvpair[@name='{MARK}']]")] == [second], load
            assert host.cib("//nvpair[@name='rack'][@value='old']"), load

        shell(f"pcs node attribute {second} {MARK}=")
        assert not host.cib(f"//nvpair[@name='{MARK}']")
