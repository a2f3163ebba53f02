# SPDX-License-Identifier: GPL-2.0-or-later
"""The former name of `ha.client.source.report_archive`."""

from ha.client.source.report_archive import (
    MAX_MEMBERS,
    MAX_UNPACKED_BYTES,
    ArchiveError,
    read_archive,
    write_archive,
    write_folder,
)

__all__ = ["MAX_MEMBERS", "MAX_UNPACKED_BYTES", "ArchiveError", "read_archive", "write_archive", "write_folder"]
