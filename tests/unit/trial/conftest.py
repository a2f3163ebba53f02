# SPDX-License-Identifier: GPL-2.0-or-later
import pytest

from tests.unit.trial.cluster import X, running_cluster


@pytest.fixture
def cluster(request, short_path):
    with running_cluster(short_path, getattr(request, "param", X)) as made:
        yield made
