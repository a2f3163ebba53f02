# SPDX-License-Identifier: GPL-2.0-or-later
"""What Debian's pg_ctlcluster gives a server: its environment, options for pg_ctl, and protection from the OOM killer.

The agent does not call pg_ctlcluster itself, because that waits at least two seconds, which a switchover would too.
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from ha.lib.errors import Error

PERL = "/usr/bin/perl"
READ_FILES = r"""use PgCommon;
my %options = PgCommon::read_cluster_conf_file(@ARGV, 'pg_ctl.conf');
my $messages = PgCommon::get_conf_value(@ARGV, 'postgresql.conf', 'lc_messages');
print join "\0", $options{pg_ctl_options}, $messages, PgCommon::read_cluster_conf_file(@ARGV, 'environment');
"""
"""Reads the files with Debian's own library. Its arguments are the version and the name of the PostgreSQL cluster."""
OOM_SCORE_FILE, OOM_SCORE = "/proc/self/oom_score_adj", "-900"


class Surroundings(NamedTuple):
    environment: dict[str, str]
    """It has no PATH unless the operator sets one, so that sh searches its own default, with /usr/local/bin."""
    pg_ctl_options: list[str]


def parse_surroundings(output: str) -> Surroundings:
    """Parse the output of READ_FILES. An empty one gives what Debian's default files would."""
    options, _, rest = output.partition("\0")
    messages, *words = rest.split("\0")
    environment = {"PG_OOM_ADJUST_FILE": OOM_SCORE_FILE}  # With this, the server's sessions drop the protection.
    if messages:
        environment["LANG"] = messages
    environment.update(zip(words[::2], words[1::2], strict=True))
    return Surroundings(environment, options.split())


def without_quoted_line(error: Error) -> Error:
    """Return an error of READ_FILES without the text of an invalid line, which may be a password."""
    return Error(re.sub(r"(?s)(invalid line \d+ in .*?): .*", r"\1", error.text.removeprefix("Error: ")))


@contextlib.contextmanager
def oom_protection() -> Iterator[None]:
    """Let the processes that are started meanwhile inherit the postmaster's score. A container may forbid that."""
    file = Path(OOM_SCORE_FILE)
    former = file.read_text()
    try:
        file.write_text(OOM_SCORE)
    except PermissionError as error:  # The status would take a line of the standard error for the cause of a problem.
        print(f"the server is not protected from the OOM killer: {error}")
    try:
        yield
    finally:
        file.write_text(former)
