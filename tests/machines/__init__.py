# SPDX-License-Identifier: GPL-2.0-or-later
"""A cluster's life on lab machines: from the package, under systemd, with a fence agent that really cuts the power.

`make test-machines` and `make test-extra` run these tests as root. The first run builds the images, and a run after a
change of the product builds the package again. A test looks like this:

    def test_restart(layer):                  # once for each cluster layer
        with running(layer) as cluster:       # three machines, with the services of services.py
            with cluster.disturbing("n1"):    # resources may stop on n1; waits for the cluster at the end
                cluster["n1"].run("systemctl restart heartbeat")

`booted(image)` gives machines without a cluster. At its end each test checks, in witness.py, that no healthy node was
fenced, that no resource stopped without a cause or ran twice, and that no operation ran into its timeout.
"""
