# SPDX-License-Identifier: GPL-2.0-or-later
"""Skips the tests of this folder where machines cannot run, and provides the cluster layers and earlier releases."""

import pytest

from tests.lab.machines import images, machine


@pytest.fixture(autouse=True, scope="session")
def needs_machines():
    if reason := machine.why_not():
        pytest.skip(reason)


@pytest.fixture(params=["heartbeat", "corosync"])
def layer(request):
    return request.param


@pytest.fixture(params=images.PACKAGED_RELEASES)
def release(request):
    return request.param
