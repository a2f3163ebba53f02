# SPDX-License-Identifier: GPL-2.0-or-later
"""A node must run in FIPS mode, so what we ship uses an unapproved algorithm only in the places listed here.

docs/howto/fips.md explains these places to users. Change it together with this list.
"""

import ast
import re

import pytest

from tests.documents import REPOSITORY

UNAPPROVED = re.compile(
    r"_?(md[245]|sha-?1|blake2[bs]?|ripemd-?160|sm[34]|scrypt|bcrypt|argon2\w*|x?chacha20[\w-]*|poly1305|uuid[35]"
    r"|x25519\w*|ed25519\w*|tripledes|a?rc4|blowfish|camellia|fernet)",
    re.IGNORECASE,
)
ALLOWED = {
    # Checksums in our own stored formats
    "ha/lib/crypto/checksum.py": {"blake2b"},
    "ha/lib/crypto/libcrypto.py": {"_blake2b"},
    # Checksums in the formats of Pacemaker, dpkg and fence_scsi
    "ha/cib/language/digests.py": {"md5"},
    "ha/client/source/checksums.py": {"md5", "_md5"},
    "ha/runner/secrets.py": {"md5"},
    "ha/admin/node_copy/packaged_settings.py": {"md5"},
    "ha/client/check/fence_traps.py": {"md5"},
    # Methods of keys, which FIPS mode refuses
    "ha/lib/crypto/ciphers.py": {"chacha20-poly1305", "chacha20poly1305"},
    "ha/heartbeat/model/authkeys.py": {"md5", "sha1", "chacha20-poly1305"},
    "ha/client/check/corosync_conf.py": {"md5"},
}
WITH_OWN_OPENSSL = {
    # Not in FIPS mode
    "ha/lib/crypto/ciphers.py",
    "ha/mgmtd/security/self_signed.py",
    # Only to parse certificates
    "ha/mgmtd/security/certificates.py",
    "ha/mgmtd/security/tls.py",
    "ha/admin/node_copy/reading.py",
    "ha/drill/settings.py",
}
COMMANDS = re.compile(r"\b(md5sum|sha1sum|b2sum|openssl +(md5|sha1)|-t +ed25519|hash\(.(md5|sha1).\))(?!\w)")
SCRIPTS = ("resource.d", "supervisor.d", "init/ansible", "docs/examples")


def names_in(tree):
    """Yield the identifiers, imported modules and whole strings of a source file."""
    for node in ast.walk(tree):
        match node:
            case ast.Name(name) | ast.Attribute(attr=name) | ast.Constant(str(name)):
                yield name
            case ast.alias(name) | ast.ImportFrom(str(name)):
                yield from name.split(".")


@pytest.fixture(scope="module")
def sources():
    """The files that mention an algorithm or the library at all, which saves parsing the others."""
    texts = {path: path.read_text() for top in ("ha", "init/ansible") for path in (REPOSITORY / top).rglob("*.py")}
    words = {path: set(re.findall(r"\w+", text)) for path, text in texts.items()}
    wanted = {"cryptography", *filter(UNAPPROVED.fullmatch, set().union(*words.values()))}
    return {str(path.relative_to(REPOSITORY)): ast.parse(texts[path]) for path in texts if words[path] & wanted}


def test_unapproved_algorithms_are_named_only_in_the_listed_places(sources):
    found = {path: set(map(str.lower, filter(UNAPPROVED.fullmatch, names_in(tree)))) for path, tree in sources.items()}
    assert {path: names for path, names in found.items() if names} == ALLOWED


def test_each_md5_is_declared_as_not_for_security(sources):
    calls = [ast.unparse(node) for tree in sources.values() for node in ast.walk(tree) if isinstance(node, ast.Call)]
    md5 = [call for call in calls if re.match(r"(hashlib\.)?md5\(", call)]
    assert md5 and [call for call in md5 if "usedforsecurity=False" not in call] == []


def test_the_openssl_inside_cryptography_has_only_the_listed_users(sources):
    assert {path for path, tree in sources.items() if "cryptography" in names_in(tree)} == WITH_OWN_OPENSSL


def test_no_shipped_script_calls_an_unapproved_algorithm():
    files = (path for top in SCRIPTS for path in (REPOSITORY / top).rglob("*") if path.is_file())
    assert [path.name for path in files if COMMANDS.search(path.read_text(errors="replace"))] == []
