# SPDX-License-Identifier: GPL-2.0-or-later
"""Reading the files that a running server changes."""

import contextlib

from ha.postgresql.server import Server


def test_a_pid_file_that_the_server_deletes_just_before_it_is_read_means_no_server(tmp_path):
    class Vanishing(type(tmp_path)):
        def read_text(self, **options):
            self.unlink()
            return super().read_text(**options)

    server = Server.__new__(Server)
    server.as_owner, server.pid_file = contextlib.nullcontext, Vanishing(tmp_path, "postmaster.pid")
    server.pid_file.write_text("4711\n")
    assert server.pid() is None
