# SPDX-License-Identifier: GPL-2.0-or-later
"""How CPU time and memory grow with the input: `python -m tests.bench.growth [--size N] [CASE...]`.

Runs each command on a file, with N / 10 and N resources, and prints both figures and their ratio. Ten times the input
may cost 12 times as much. A case `replica-...` applies the diff of that write, as the other nodes and subscribers do.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

AGENT = 'class="ocf" provider="heartbeat" type="Dummy"'
MAX_RATIO = 12


def primitives(numbers, more=""):
    return "<resources>" + "".join(f'<primitive id="r{i}" {AGENT}{more}/>' for i in numbers) + "</resources>"


def constraints(numbers):
    sets = (f'<rsc_location id="l{i}" node="n1" score="1"><resource_set id="s{i}"><resource_ref id="r{i}"/>'
            "</resource_set></rsc_location>" for i in numbers)  # fmt: skip
    return f"<constraints>{''.join(sets)}</constraints>"


def chain(numbers):
    """Build a chain of ordering constraints that runs opposite to the order of the configuration."""
    orders = (f'<rsc_order id="o{i}" first="r{i + 1}" then="r{i}"/>' for i in numbers[:-1])
    return f"<constraints>{''.join(orders)}</constraints>"


def cib(resources="<resources/>", rules="<constraints/>", running=(), epoch=1):
    start = 'operation="start" call-id="1" rc-code="0" op-status="0" interval="0"'
    history = "".join(
        f'<lrm_resource id="r{i}" {AGENT}><lrm_rsc_op id="r{i}_last_0" {start}/></lrm_resource>' for i in running
    )
    states = "".join(
        f'<node_state id="{i}" uname="n{i}" in_ccm="true" crmd="online" join="member" expected="member">'
        f'<lrm id="{i}"><lrm_resources>{inner}</lrm_resources></lrm></node_state>'
        for i, inner in ((1, history), (2, ""))
    )
    off = ("stonith-enabled", "enable-startup-probes")
    options = "".join(f'<nvpair id="{name}" name="{name}" value="false"/>' for name in off)
    return (
        f'<cib validate-with="pacemaker-3.7" epoch="{epoch}" num_updates="0" admin_epoch="0" have-quorum="1">'
        f'<configuration><crm_config><cluster_property_set id="o">{options}</cluster_property_set></crm_config>'
        f'<nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>{resources}{rules}</configuration>'
        f"<status>{states}</status></cib>"
    )


def writes(size):
    """Return name -> (CIB, operation, section, operand)."""
    every = range(size)
    full, ruled = cib(primitives(every)), cib(primitives(every), constraints(every))
    described = primitives(every, ' description="x"')
    examples = "".join(f'<rsc_order then="r{i}"/>' for i in reversed(every))
    return {
        "create": (cib(), "create", "resources", primitives(every)),
        "create-constraints": (full, "create", "constraints", constraints(every)),
        "modify-create": (cib(), "modify", "resources", primitives(every)),
        "modify": (full, "modify", "resources", described),
        "replace-all": (full, "replace", "resources", primitives(range(size, 2 * size))),
        "replace-reversed": (full, "replace", "resources", primitives(every[::-1])),
        "replace-half": (full, "replace", "resources", primitives(range(0, 2 * size, 2), ' description="x"')),
        "delete": (full, "delete", "resources", primitives(every[::-1])),
        "delete-constraints": (ruled, "delete", "constraints", constraints(every)),
        "delete-no-ids": (cib(primitives(every), chain(every)), "delete", "constraints",
                          f"<constraints>{examples}</constraints>"),
    }  # fmt: skip


def cases(size):
    """Return name -> (CIB, command, text of the file that the command calls `operand`)."""
    from lxml import etree

    from ha.cib.model.document import Document
    from ha.cib.model.operations import perform
    from ha.cib.msg import Write

    def diff(before, operation, scope, xml):
        write = Write(request_id="bench", operation=operation, scope=scope, xml=xml)
        return etree.tostring(perform(Document.from_bytes(before), write).diff(), encoding="unicode")

    found = {}
    for name, (before, operation, scope, xml) in writes(size).items():
        found[name] = before, ["cibadmin", f"--{operation}", "-o", scope, "-x", "operand"], lambda xml=xml: xml
        write = before, operation, scope, xml
        found[f"replica-{name}"] = before, ["cibadmin", "--patch", "-x", "operand"], lambda write=write: diff(*write)
    every = range(size)
    running, chained = cib(primitives(every), running=every), cib(primitives(every), chain(every), every)
    stop = ["ha", "plan", "crm_attribute", "-n", "stop-all-resources", "-v", "true"]
    edited = ["ha", "plan", "--cib", "operand"]
    return found | {
        "plan-stop": (running, stop, str),
        "plan-stop-chain": (chained, stop, str),
        "plan-start-chain": (cib(), edited, lambda: cib(primitives(every), chain(every))),
        "plan-delete": (running, edited, lambda: cib(running=every)),
        "explain-chain": (chained, ["ha", "explain", "r3"], str),
        "explain": (running, ["ha", "explain", "r3"], str),
        "explain-constrained": (cib(primitives(every), constraints(every), every), ["ha", "explain", "r3"], str),
    }


_MEASURE = """
import resource, subprocess, sys, time
began = time.monotonic()
try:
    subprocess.run(sys.argv[2:], stdout=subprocess.DEVNULL, check=True, timeout=float(sys.argv[1]))
except subprocess.TimeoutExpired:
    sys.exit()
used = resource.getrusage(resource.RUSAGE_CHILDREN)
print(used.ru_utime + used.ru_stime, used.ru_maxrss / 1024, time.monotonic() - began)
"""
"""Run by a small process, because a child's peak memory begins at its parent's. It prints nothing after a timeout."""


class Cost(NamedTuple):
    cpu_s: float
    memory_mb: float
    wall_s: float


def measure(before, command, operand, limit_s=3600):
    """Return the cost of one run of a command of ours, or of one with an absolute path. Raises TimeoutExpired."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "cib.xml").write_text(before)
        Path(folder, "operand").write_text(operand())
        environment = {**os.environ, "CIB_file": f"{folder}/cib.xml", "HA_ROOT": f"{folder}/root"}
        program = Path(sys.executable).parent / command[0]
        measuring = [sys.executable, "-S", "-c", _MEASURE, str(limit_s), program, *command[1:]]
        words = subprocess.check_output(measuring, cwd=folder, env=environment).split()
    if not words:
        raise subprocess.TimeoutExpired(command, limit_s)
    return Cost(*map(float, words))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--size", type=int, default=10_000)
    parser.add_argument("case", nargs="*")
    options = parser.parse_args()
    small, large = cases(options.size // 10), cases(options.size)
    print("| case | CPU, s | ratio | memory, MB | ratio |\n|---|---|---|---|---|")
    worst = 0.0
    for name in options.case or small:
        (cpu, memory, _), (more_cpu, more_memory, _) = measure(*small[name]), measure(*large[name])
        print(
            f"| {name} | {cpu:.2f}, {more_cpu:.2f} | {more_cpu / cpu:.1f} "
            f"| {memory:.0f}, {more_memory:.0f} | {more_memory / memory:.1f} |",
            flush=True,
        )
        worst = max(worst, more_cpu / cpu, more_memory / memory)
    return int(worst > MAX_RATIO)


if __name__ == "__main__":
    sys.exit(main())
