# SPDX-License-Identifier: GPL-2.0-or-later
"""A cluster's life on lab machines: from the package, under systemd, with a fence agent that really cuts the power.

`make test-machines` runs, as root, the tests with the marker `gate`. The release check runs the others. The first run
builds the images, and a run after a change of the product builds the package again. A test looks like this:

    @pytest.mark.parametrize("layer", LAYERS)
    def test_restart(shared, layer):
        with shared as cluster:                          # three machines, with the services of services.py
            with cluster.disturbing("n1"):               # resources may stop on n1; waits for the cluster at the end
                cluster["n1"].run("systemctl restart heartbeat")

Other tests use that cluster before and afterwards. `@pytest.mark.cluster("corosync", nodes=2)` asks for another kind.
`running(layer, count=2)` gives a test a cluster of its own, and `booted(image)` machines without a cluster. At its end
each test checks that no healthy node was fenced, that no resource stopped without a cause or ran twice, and that no
operation ran into its timeout.

cluster    sets up and operates a cluster
shared     clusters that tests use one after another
baseline   makes such a cluster ready for the next test, and keeps its history
cases      the cluster layers as parameters
witness    what really happened, and the rules that hold in every test
services   the resources of most tests
page       a web page on a floating address, and a client that counts its gaps
key_rotation  a key rotation on corosync that a power cut interrupts
recipes    a cluster to which a test adds a recipe of the manual
proxy_recipe  the recipe for a proxy, with its backend
shop       a pair with two networks and one service of each common kind
pacemaker  a cluster that Debian's Pacemaker manages
"""
