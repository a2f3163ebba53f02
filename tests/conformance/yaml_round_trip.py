# SPDX-License-Identifier: GPL-2.0-or-later
"""`python -m tests.conformance.yaml_round_trip CASES`: every scheduler case survives the YAML form.

For each case: applying its export changes nothing, an emptied copy (status kept) accepts it, and a second apply changes
nothing. That goes through the `ha` command, with CIB_file. The command gives new resources their agents' advice, so the
export is also merged into the emptied copy without it. That must give the same decision and the same export.
"""

from __future__ import annotations

import argparse
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from click.testing import CliRunner, Result
from lxml import etree

from ha.cib.language.parse import parse
from ha.cli.ha.root_group import main as ha
from ha.config.form.merging import merge
from ha.config.form.reading import read_form
from tests.conformance import checker
from tests.conformance.cases import call, case_folders, part_of

INVALID = {
    "colocation-influence": "influence: invalid value 'invalid'",
    "intervals": "timeout: invalid duration 'bad'",
    "resource-discovery": "is not allowed in <status>",
}
"""Cases that crm_verify rejects, and the message with which applying them to an emptied copy is refused."""


def run(cib: Path, *words: str) -> Result:
    environment = {"CIB_file": str(cib), "HA_ROOT": str(cib.parent)}
    return CliRunner(env=environment).invoke(ha, words, catch_exceptions=False)


def decision(cib: Path, options: list[str]) -> dict[str, object]:
    out, graph = checker.Output(), cib.with_name("graph")
    text, _ = call(["-x", str(cib), "-S", "-s", "-G", str(graph), *options], out)
    return {"summary and scores": text, "graph": graph.read_text() if text else "", "trouble": out.trouble}


def faults(cases: Any, case: Any, folder: Path) -> Iterator[str]:
    original, emptied, form = folder / "original.xml", folder / "emptied.xml", folder / "cluster.yaml"
    root = parse(cases.path(case, "xml").read_bytes())
    original.write_bytes(etree.tostring(root))
    root.find("configuration")[:] = [etree.Element(tag) for tag in ("crm_config", "nodes", "resources", "constraints")]
    emptied.write_bytes(etree.tostring(root))

    exported = run(original, "config", "export")
    form.write_bytes(exported.stdout_bytes)
    first = run(emptied, "apply", str(form), "--yes") if exported.exit_code == 0 else exported
    if first.exit_code and INVALID.get(case.name, "\0") not in first.stderr:
        yield f"refused: {first.stderr.strip()[-400:]}"
    for cib in (original,) if first.exit_code else (original, emptied):
        before = cib.read_bytes()
        again = run(cib, "apply", str(form))
        if again.exit_code or cib.read_bytes() != before:
            yield f"applying it to {cib.name} is not without effect: {again.output.strip()[-400:]}"
    if first.exit_code == 0:
        root.replace(root.find("configuration"), merge(read_form(form.read_bytes(), form.name), root).configuration)
        emptied.write_bytes(etree.tostring(root))
        if run(emptied, "config", "export").stdout != exported.stdout:
            yield "the second export differs"
        wanted, found = decision(original, case.args), decision(emptied, case.args)
        yield from (f"the decision differs in its {key}" for key in wanted if wanted[key] != found[key])


def results(folder: Path, part: str = "1", names: list[str] | None = None) -> Iterator[tuple[str, list[str]]]:
    """Yield the name and the faults of each case in `part` of a folder."""
    cases = checker.CaseSet(folder)
    try:
        for case in part_of(cases.cases, part):
            if names is None or case.name in names:
                with tempfile.TemporaryDirectory(prefix="ha-", dir="/tmp") as scratch:
                    yield case.name, list(faults(cases, case, Path(scratch)))
    finally:
        cases.close()


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.conformance.yaml_round_trip", description=__doc__)
    parser.add_argument("cases", type=Path, metavar="CASES", help="a folder of cases, or a folder of such folders")
    parser.add_argument("--part", default="1", metavar="K/N", help="only the K-th of N parts")
    parser.add_argument("-k", "--case", action="append", metavar="NAME", help="only this case")
    options = parser.parse_args()
    total = failed = 0
    for folder in case_folders(options.cases):
        for name, found in results(folder, options.part, options.case):
            total, failed = total + 1, failed + bool(found)
            for fault in found:
                print(f"{name}: {fault}", flush=True)
    print(f"{total - failed} of {total} cases pass")
    return 1 if failed or not total else 0


if __name__ == "__main__":
    sys.exit(main())
