# SPDX-License-Identifier: GPL-2.0-or-later
"""A node after `make install`, in a guest with systemd as pid 1 and a real bus."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from tests.real.support.cluster import AGENT
from tests.real.support.guest import machine, patient_rmd

REPOSITORY = Path(__file__).parents[2]
PYTHON = "/usr/bin/python3"
"""The interpreter that `make install` finds in the guest."""

TOY = "[Service]\nExecStart=/bin/sleep 100000\n"
PATIENCE = f"""\
[Service]
ExecStart=
ExecStart=/usr/local/lib/ha/bin/python {patient_rmd.__file__} --foreground
TimeoutStartSec=600s
"""

CONFIGURATION = """\
<configuration>
  <crm_config><cluster_property_set id="o">
    <nvpair id="o-fencing" name="stonith-enabled" value="false"/>
  </cluster_property_set></crm_config>
  <resources>
    <primitive id="toy" class="systemd" type="toy">
      <operations><op id="toy-monitor" name="monitor" interval="10s" timeout="100s"/></operations>
    </primitive>
    <primitive id="held" class="ocf" provider="test" type="recorder">
      <instance_attributes id="held-p"><nvpair id="held-state" name="state" value="/run"/></instance_attributes>
      <meta_attributes id="held-m"><nvpair id="held-tasks" name="tasks-max" value="20"/></meta_attributes>
    </primitive>
  </resources>
  <op_defaults><meta_attributes id="d">
    <nvpair id="d-timeout" name="timeout" value="100s"/>
  </meta_attributes></op_defaults>
</configuration>
"""

SCRIPT = """\
exec >/dev/ttyS0 2>&1 </dev/null
units=/etc/systemd/system
held() {{ cat /run/alpha-held.pid; }}
toy() {{ systemctl show --value --property MainPID toy; }}
is_up() {{ systemctl is-active --quiet heartbeat && [ -n "$(titled "ha-crmd alpha")" ]; }}
hostname alpha
install -D {agent} /usr/lib/ocf/resource.d/test/recorder
install -D -m 644 {folder}/patience $units/heartbeat.service.d/patience.conf
install -m 644 {folder}/toy $units/toy.service
cd {repository}
say begun
PIP_NO_INDEX=1 PIP_FIND_LINKS={folder}/wheels make install || give_up "it cannot be installed"
ha commands switch || give_up "the command names cannot be switched"
say installed
ha cluster init one --profile default --node alpha=127.0.0.1 || give_up "there is no configuration"
echo 'pair_deadline_ms 8000' >/etc/ha.d/rmd.cf
systemctl enable --now heartbeat || {{ journalctl --no-pager --unit heartbeat; give_up "the node does not start"; }}
say started
tail -n +1 -F /var/log/heartbeat/ha-log &
await '[ -S /run/heartbeat/cib.sock ]'
await 'cibadmin --modify --allow-create --scope configuration --xml-file {folder}/cib.xml'
await 'systemctl is-active --quiet toy && [ -s /run/alpha-held.pid ]'
first=$(held)
grep -q "heartbeat-resources.service/.*/r-held" /proc/$first/cgroup || give_up "the service is not in its group"
[ "$(cat /sys/fs/cgroup$(cut -d: -f3 /proc/$first/cgroup)/pids.max)" = 20 ] || give_up "it has no limit"
say "both services run"
kill -KILL $(titled "ha-rmd alpha") $(titled "ha-apphbd alpha")
await '! is_up'
await is_up
[ "$(held)" = $first ] && kill -0 $first || give_up "the service did not outlive the cluster's processes"
say "started again by systemd"
second=$(toy)
kill -KILL $second
await '[ "$(toy)" != $second ] && [ "$(toy)" != 0 ]'
say "the unit's end was seen"
systemctl stop heartbeat
kill -0 $first && give_up "the service was not stopped"
systemctl is-active --quiet toy && give_up "the unit was not stopped"
say "stopped in order"
make uninstall || give_up "it cannot be uninstalled"
systemctl is-active --quiet heartbeat-resources && give_up "a unit runs on"
[ ! -e $units/heartbeat-resources.service ] || give_up "a unit is left"
say uninstalled
"""
MARKS = (
    "installed", "started", "both services run", "started again by systemd", "the unit's end was seen",
    "stopped in order", "uninstalled",
)  # fmt: skip


def collect_packages(folder: Path) -> None:
    """Collect the locked libraries for a guest without a network. Skip the test if that fails."""
    try:
        version = subprocess.check_output(
            [PYTHON, "-c", "import ensurepip, sys; print('%d.%d' % sys.version_info[:2])"], text=True
        ).strip()
    except (OSError, subprocess.CalledProcessError):
        pytest.skip(f"{PYTHON} cannot make virtual environments (Debian: python3-venv)")
    packages = [f"--requirement={REPOSITORY}/init/libraries/{name}.txt" for name in ("build", "runtime")]
    download = [sys.executable, "-m", "pip", "download", "--quiet", "--only-binary=:all:", "--python-version", version]
    if subprocess.run([*download, "--dest", str(folder), *packages], check=False).returncode:
        pytest.skip("the packages cannot be downloaded")


def test_a_node_and_its_services_under_systemd(short_path: Path) -> None:
    if not Path("/lib/systemd/systemd").exists():
        pytest.skip("systemd is not installed")
    collect_packages(short_path / "wheels")
    for name, text in (("patience", PATIENCE), ("toy", TOY), ("cib.xml", CONFIGURATION)):
        (short_path / name).write_text(text)
    script = SCRIPT.format(agent=AGENT, repository=REPOSITORY, folder=short_path)
    guest = machine.run(short_path, script, machine.Plan(writable=True, systemd=True, memory_mb=1536, timeout_s=2400))
    for mark in MARKS:
        print(f"{guest.at(mark) - guest.at('begun'):.0f} s: {mark}")
