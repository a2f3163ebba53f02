# SPDX-License-Identifier: GPL-2.0-or-later
"""The operating procedures of the manual work as written, and do not interrupt a service unnecessarily."""

from __future__ import annotations

import pytest

from tests.real.programs.operations import Works, at_work, why_not

pytestmark = pytest.mark.skipif(bool(why_not()), reason=why_not())


def test_the_routine_maintenance_procedures_work() -> None:
    with at_work() as works:
        for work in Works.NAMES:
            works.strike(work)
            assert works.serving(), f"no haproxy runs after {work}"
