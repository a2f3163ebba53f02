# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha config check`."""

from __future__ import annotations

import click

from ha.cli.ha.config_suggestions import suggestions
from ha.cli.ha.conventions import examples, output_option, root_option
from ha.cli.render.terminal import Styled, line, print_json
from ha.client.check.examination import examine
from ha.client.exit_codes import Exit
from ha.root import Root


@click.command(epilog=examples("ha config check", "CIB_file=cib.xml ha config check --output-as json"))
@root_option
@output_option
def check(root: Root, as_json: bool) -> None:
    """Check the node's files and the CIB for mistakes. Exits with 78 if there are errors.

    It compares the resources with their agents' metadata, tests the tie-breaker, and checks that the deadlines of
    ha.cf or corosync.conf, the watchdog and the cluster options fit together.
    """
    findings = list(examine(root))
    errors = sum(each.severity == "error" for each in findings)
    advice = suggestions(root)
    if as_json:
        print_json({"errors": errors, "warnings": len(findings) - errors, "problems": findings, "suggestions": advice})
    else:
        for each in findings:
            line(Styled(f"{each.severity}:", "bad" if each.severity == "error" else "warning"), " ", each.text)
            if each.remedy:
                line(each.remedy, indent=4)
        for each in advice:
            line(f"suggestion: {each.text}")
            line(each.remedy, indent=4)
        line(f"errors: {errors}, warnings: {len(findings) - errors}")
    raise SystemExit(Exit.CONFIGURATION if errors else Exit.OK)
