# SPDX-License-Identifier: GPL-2.0-or-later
"""The services of most tests: a group of OCF and systemd resources, and a systemd resource on every node.

Each of them records its own starts and stops in the lab's events, so the record does not depend on the cluster.
"""

from __future__ import annotations

from tests.lab.machines import power_switch
from tests.lab.machines.machine import Machine

GROUP = ("volume", "database", "cache", "shop")
CLONED = "exporter"
UNITS = ("database", "shop", CLONED)
RECORDING = """[Service]
ExecStartPost=sh -c 'echo "$$(date +%%s.%%N) %H start %N" >>/lab/events'
ExecStopPost=sh -c 'echo "$$(date +%%s.%%N) %H stop %N" >>/lab/events'
"""
SLOW_TO_STOP = "[Service]\nExecStart=sleep infinity\nExecStop=sleep 0.3\n"
"""A stop that does not wait for its turn overtakes such a unit's, and shows in the events."""
DEVICE = {
    "ip": power_switch.ADDRESS,
    "ipport": power_switch.PORT,
    "username": power_switch.USER,
    "password": power_switch.PASSWORD,
    "pcmk_host_map": "n1:1;n2:2;n3:3;n4:4",
}


def pairs(owner: str, values: dict[str, object]) -> str:
    return "".join(f'<nvpair id="{owner}-{name}" name="{name}" value="{value}"/>' for name, value in values.items())


def _primitive(name: str) -> str:
    agent = f'class="systemd" type="{name}"' if name in UNITS else 'class="ocf" provider="lab" type="probe"'
    monitor = f'<op id="{name}-monitor" name="monitor" interval="10s"/>'
    return f'<primitive id="{name}" {agent}><operations>{monitor}</operations></primitive>'


CONFIGURATION = f"""<configuration>
<resources>
  <primitive id="power" class="stonith" type="fence_apc">
    <instance_attributes id="power-parameters">{pairs("power", DEVICE)}</instance_attributes>
  </primitive>
  <group id="store">{"".join(map(_primitive, GROUP))}</group>
  <clone id="{CLONED}-clone">{_primitive(CLONED)}</clone>
</resources>
<rsc_defaults>
  <meta_attributes id="sticky">{pairs("sticky", {"resource-stickiness": 100})}</meta_attributes>
</rsc_defaults>
<op_defaults><meta_attributes id="limits">{pairs("limits", {"timeout": "30s"})}</meta_attributes></op_defaults>
</configuration>"""
"""In XML, which Pacemaker and every release accept."""


def install(machine: Machine) -> None:
    for unit in UNITS:
        machine.write(f"/etc/systemd/system/{unit}.service", SLOW_TO_STOP + RECORDING)
