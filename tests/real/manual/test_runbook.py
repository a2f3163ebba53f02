# SPDX-License-Identifier: GPL-2.0-or-later
"""The examples of the runbook."""

import pytest

from tests.real.manual.examples import check_page, pages

pytestmark = pytest.mark.gate


@pytest.mark.parametrize("page", pages(within="docs/runbook/"))
def test_the_examples_of_a_page_print_what_it_shows(page, spare):
    check_page(page, spare)
