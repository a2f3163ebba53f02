# SPDX-License-Identifier: GPL-2.0-or-later
"""The examples of the manual. Two large folders have files of their own, which run beside this one."""

import pytest

from tests.documents import is_shown_by
from tests.real.manual.examples import check_page, pages

pytestmark = pytest.mark.gate

PAGES = pages(outside=("docs/howto/", "docs/runbook/"))


@pytest.mark.parametrize("page", PAGES)
def test_the_examples_of_a_page_print_what_it_shows(page, spare):
    check_page(page, spare)


def test_sample_output_must_match_except_for_variable_parts() -> None:
    printed = "DC n2, with quorum\n  web   n1\ndone after 0.4 s\n"
    assert is_shown_by("DC n1, with quorum\n...\ndone after 12.0 s\n", printed)
    assert not is_shown_by("...\n  web   n3\n...\n", printed)
    assert is_shown_by("...\n  web   n3\n...\n", printed, any_node=True)
    assert not is_shown_by("DC n2, with quorum\n", printed)
    assert "docs/monitoring.md" in [page.id for page in PAGES]
