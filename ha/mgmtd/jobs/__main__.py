# SPDX-License-Identifier: GPL-2.0-or-later
"""`python -m ha.mgmtd.jobs ROOT DESCRIPTOR`: does the job that mgmtd sends through the socket DESCRIPTOR."""

import gc
import socket
import sys

from ha.root import Root

if __name__ == "__main__":
    gc.disable()  # collections during the imports and at the exit would take a quarter of a short job's time
    from ha.mgmtd.jobs.work import serve

    gc.freeze()
    gc.enable()
    serve(Root.choose(sys.argv[1]), socket.socket(fileno=int(sys.argv[2])))
