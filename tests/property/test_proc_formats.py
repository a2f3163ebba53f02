# SPDX-License-Identifier: GPL-2.0-or-later
"""The parsers of /proc give back any name that is written as the kernel writes it."""

import os

from hypothesis import given, settings
from hypothesis import strategies as st

from ha.lib import proc

SEEDED = settings(max_examples=60, derandomize=True, deadline=None, database=None)
AWKWARD = [
    *(each.encode() for each in " \t\n\r\x0b\x0c\x1c\x85\xa0\u2028():-\\"),
    *(b"\xe9", b"\xe2\x82", b"\\040", b"777", b") Z 1 ", b" - cgroup2 ", b"\rUid:\t0"),
]
names = st.lists(st.sampled_from(AWKWARD) | st.binary(max_size=3), max_size=6).map(b"".join)


def mangled(name):
    return b"".join(b"\\%03o" % byte if byte in b" \t\n\\" else bytes([byte]) for byte in name)


@SEEDED
@given(names)
def test_the_name_of_a_process_changes_no_other_field(name):
    fields = b" ".join(b"%d" % number for number in range(4, 53))  # each has its number in proc(5)
    text = name.decode(errors="backslashreplace")
    assert proc.parse_stat(b"7 (%s) S %s\n" % (name, fields)) == proc.Stat(text, "S", 4, 6, False, 14 + 15, 22, 41, 12)
    status = proc.parse_status(b"Uid:\t5\t6\nName:\t%s\nGroups:\t \n" % name.replace(b"\n", b"\\n"))
    assert status == {"Uid": "5\t6", "Name": text.replace("\n", "\\n").strip(" \t"), "Groups": ""}


@SEEDED
@given(names, names, st.sampled_from([b"", b"shared:1 ", b"shared:1 master:2 "]))
def test_a_mount_keeps_its_point_and_its_type(point, source, optional):
    line = b"2 1 0:3 /%s /%s rw %s- tmpfs %s rw,a=b\nc\n" % (mangled(source), mangled(point), optional, mangled(source))
    assert proc.parse_mounts(2 * line) == 2 * [proc.Mount(os.fsdecode(b"/" + point), "tmpfs")]


@SEEDED
@given(names)
def test_a_control_group_keeps_its_path(name):
    path = b"/" + name.replace(b"\n", b"")
    assert proc.parse_control_groups(b"1:name=a:%s\n0::%s\n" % (path, path)) == dict.fromkeys((0, 1), os.fsdecode(path))


@SEEDED
@given(names)
def test_a_path_can_be_sent(name):
    path = os.fsdecode(name)
    assert proc.unescaped(proc.escaped(path).encode("ascii")) == path
    assert proc.as_text(path).encode() == proc.as_text(name).encode()
