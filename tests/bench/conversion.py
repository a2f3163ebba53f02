# SPDX-License-Identifier: GPL-2.0-or-later
"""How the processor time and memory of `ha config convert` grow from 1,000 to 10,000 resources.

Each conversion runs as a whole process. The benchmark fails if ten times the input costs more than 15 times as much.
"""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

HA = Path(sys.executable).parent / "ha"
SIZES = (1_000, 10_000)
MAX_GROWTH = 15
HA_CF = "ucast eth0 192.0.2.1\nucast eth0 192.0.2.2\nnode alpha beta\n"


def heartbeat_2(count: int) -> str:
    """Return a CIB in which every id needs repair, and every resource has an option to move."""
    resource = (
        '<primitive id="{0}" class="ocf" provider="heartbeat" type="Dummy" is_managed="true">'
        '<operations><op id="m" name="monitor" interval="10s" prereq="fencing"/></operations>'
        '<instance_attributes id="i"><attributes><nvpair id="p" name="target_role" value="started"/>'
        '<nvpair id="q" name="state" value="{0}"/></attributes></instance_attributes></primitive>\n'
    )
    constraint = '<rsc_colocation id="c" from="{0}" to="0" score="1" symmetrical="true"/>\n'
    return (
        '<cib admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/><nodes/>'
        f"<resources>{''.join(map(resource.format, range(count)))}</resources>"
        f"<constraints>{''.join(map(constraint.format, range(1, count)))}</constraints></configuration><status/></cib>"
    )


def pacemaker(count: int) -> str:
    """Return a CIB with node names in capitals, and with a transient attribute for each resource."""
    resource = (
        '<primitive id="r{0}" class="ocf" provider="heartbeat" type="Address"><instance_attributes id="i{0}">'
        '<nvpair id="p{0}" name="ip" value="N1"/></instance_attributes>'
        '<operations><op id="s{0}" name="start" interval="0" requires="fencing"/></operations></primitive>\n'
    )
    constraint = '<rsc_location id="l{0}" rsc="r{0}" node="N1" score="1"/>\n'
    attribute = '<nvpair id="a{0}" name="master-r{0}" value="1"/>\n'
    return (
        '<cib admin_epoch="0" epoch="1" num_updates="0" validate-with="pacemaker-1.2"><configuration><crm_config/>'
        f'<nodes><node id="1" uname="N1"/></nodes><resources>{"".join(map(resource.format, range(count)))}</resources>'
        f"<constraints>{''.join(map(constraint.format, range(count)))}</constraints></configuration>"
        '<status><node_state id="1" uname="N1"><transient_attributes id="1"><instance_attributes id="t">'
        f"{''.join(map(attribute.format, range(count)))}"
        "</instance_attributes></transient_attributes></node_state></status></cib>"
    )


def haresources(count: int) -> str:
    """Return groups of 20 resources that all want the same id."""
    mounts = [f"Filesystem::/dev/d{number}::/srv/{number}" for number in range(count)]
    return "".join(f"alpha {' '.join(mounts[first : first + 20])}\n" for first in range(0, count, 20))


CASES: tuple[tuple[str, Callable[[int], str]], ...] = (
    ("cib", heartbeat_2),
    ("cib", pacemaker),
    ("pacemaker", pacemaker),
    ("attributes", pacemaker),
    ("haresources", haresources),
)


def measure(command: str, text: str, folder: Path) -> tuple[float, float]:
    """Return the processor time in seconds and the peak memory in MB of one conversion."""
    (folder / "input").write_text(text)
    (folder / "ha.cf").write_text(HA_CF)
    words = [str(HA), "config", "convert", command, "input", *(["-c", "ha.cf"] if command == "haresources" else [])]
    process = subprocess.Popen(words, cwd=folder, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    _, status, used = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    assert process.returncode == 0, f"{words} exited with {process.returncode}"
    return used.ru_utime + used.ru_stime, used.ru_maxrss / 1024


def main() -> int:
    growths = []
    with tempfile.TemporaryDirectory() as folder:
        for command, make in CASES:
            (small_s, small_mb), (large_s, large_mb) = (measure(command, make(size), Path(folder)) for size in SIZES)
            growths += [large_s / small_s, large_mb / small_mb]
            memory = f"{small_mb:.0f} to {large_mb:.0f} MB"
            print(f"{command:12}{make.__name__:12} {small_s:.2f} to {large_s:.2f} s, {memory}")
    return int(max(growths) > MAX_GROWTH)


if __name__ == "__main__":
    sys.exit(main())
