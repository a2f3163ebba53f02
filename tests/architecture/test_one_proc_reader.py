# SPDX-License-Identifier: GPL-2.0-or-later
"""Only ha.lib.proc reads /proc, so no other parser can fail on the name of a process or a mount."""

import ast
import re

import pytest

from tests.documents import REPOSITORY

SOURCE = re.compile(r"^(?:/proc(?:/|$)|proc/|/etc/(?:mtab|fstab)|(?:findmnt|pgrep)\b|ps -)")
HINT = re.compile(r"""["'](?:/?proc\b|/etc/(?:mtab|fstab)|findmnt|pgrep|ps -)""")
OTHER_USES = {
    "admin/kit/lock.py": {"/proc/"},  # names a descriptor for a shell script
    "admin/setup/virtualization.py": {"proc/xen/capabilities", "proc/cpuinfo", "proc/device-tree", "proc/sysinfo"},
    "client/drill/places.py": {"/proc"},
    "client/plan/isolation.py": {"/proc"},
    "client/plan/sandbox.py": {"/proc", "/proc/self/", "/proc/sys/kernel/cap_last_cap"},  # it cannot import ha
    "drill/file_systems.py": {"/proc"},
    "drill/node.py": {"/etc/fstab"},  # it is split as bytes, and unescaped by ha.lib.proc
    "drill/sandbox.py": {"/proc"},
    "drill/uses.py": {"/proc"},
    "postgresql/surroundings.py": {"/proc/self/oom_score_adj"},
    "rmd/io/reset.py": {"/proc/sysrq-trigger"},
    "toolsd/calls.py": {"/proc/self/"},
}
"""Unless a comment says otherwise, these paths are compared, mounted, written or passed to ha.lib.proc."""


def named_sources(source):
    nodes = ast.walk(ast.parse(source)) if HINT.search(source) else ()
    texts = (os_text(node.value) for node in nodes if isinstance(node, ast.Constant))
    return set(filter(SOURCE.match, texts))


def os_text(value):
    return value.decode("latin-1") if isinstance(value, bytes) else str(value)


@pytest.mark.parametrize(
    "source", ['open(f"/proc/{pid}/stat")', 'listdir(b"/proc")', 'top / "proc/mounts"', '"/etc/mtab"', '["findmnt"]']
)
def test_a_reader_is_recognised(source):
    assert named_sources(source)


def test_no_other_file_reads_proc():
    package = REPOSITORY / "ha"
    sources = {str(path.relative_to(package)): path.read_text() for path in package.rglob("*.py")}
    del sources["lib/proc.py"]
    assert {name: found for name, source in sources.items() if (found := named_sources(source))} == OTHER_USES
    bypass = re.compile(r"\b(open|listdir|scandir)\((proc\.)?PROC\b|\bPROC\b.*\.(read_\w+|open|iterdir|glob)\(")
    assert not [name for name, source in sources.items() if bypass.search(source)]
