# SPDX-License-Identifier: GPL-2.0-or-later
"""docs/reference/commands.md is what the commands' help gives. HA_UPDATE_GOLDEN=1 rewrites it."""

from __future__ import annotations

import os

from click.testing import CliRunner

from ha.cli.ha.root_group import main
from tests.documents import REPOSITORY


def test_the_command_reference_is_current() -> None:
    page = REPOSITORY / "docs" / "reference" / "commands.md"
    generated = CliRunner().invoke(main, ["docs", "overview"], catch_exceptions=False).output
    assert "- `ha status`: " in generated and "`crm_mon`" in generated
    if os.environ.get("HA_UPDATE_GOLDEN"):
        page.write_text(generated)
    assert page.read_text() == generated, "run: ha docs overview > docs/reference/commands.md"
