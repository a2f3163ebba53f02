# SPDX-License-Identifier: GPL-2.0-or-later
"""The process that ends this node's offer when it expires. It exits earlier if the coordinator ends the offer.

Its argument is the root directory, which may be empty. It has no terminal, so a failure goes to syslog.
"""

from __future__ import annotations

import sys
import syslog
import time

from ha.admin.rotation.corosync import Corosync
from ha.admin.rotation.node import Node
from ha.admin.rotation.offer import Offers
from ha.client.errors import ClientError
from ha.client.process.clock import Clock, wait_while
from ha.lib.saved_text import ConfigError
from ha.root import Root

POLL_S = 0.5


def guard(root: Root, corosync: Corosync, clock: Clock = time) -> None:
    offers = Offers(root, corosync)
    if offer := offers.pending():
        if not wait_while(lambda: offers.pending() == offer, offer.expires_s - clock.monotonic(), POLL_S, clock):
            return
        with Node(root, corosync).admitted():
            if offers.pending() == offer:
                offers.end()


def main(root: Root) -> None:
    try:
        guard(root, Corosync(root))
    except (ClientError, ConfigError, OSError) as error:
        text = f"corosync's key file may differ from the cluster's key: {error}. To repair it, run: ha keys rotate"
        syslog.syslog(syslog.LOG_ERR, text)
        sys.exit(1)


if __name__ == "__main__":
    main(Root(sys.argv[1]))
