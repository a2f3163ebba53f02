# SPDX-License-Identifier: GPL-2.0-or-later
"""`python -m ha.mgmtd.jobs ROOT DESCRIPTOR`: does the job that mgmtd sends through the socket DESCRIPTOR."""

import socket
import sys

from ha.mgmtd.jobs.work import serve
from ha.root import Root

if __name__ == "__main__":
    serve(Root.choose(sys.argv[1]), socket.socket(fileno=int(sys.argv[2])))
