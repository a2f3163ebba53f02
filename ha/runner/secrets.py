# SPDX-License-Identifier: GPL-2.0-or-later
"""Secret parameter values. The CIB holds `lrm://` in their place, and each node has the value in a file.

    /var/lib/heartbeat/lrm/secrets/RESOURCE/PARAMETER        the value and a line feed
    /var/lib/heartbeat/lrm/secrets/RESOURCE/PARAMETER.sign   the MD5 of the value, as Pacemaker's cibsecret writes it

The files have mode 0600, and their directories 0700. The checksum only detects a truncated or half-updated secret. It
is not authentication, since only root can write here.
"""

from __future__ import annotations

import hashlib
import os
import re
from collections.abc import Mapping
from pathlib import Path

from ha.lib import whole_file
from ha.lib.masking import RECIPIENT, STORED, secrets_in
from ha.root import Root

MAGIC = STORED
NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.:+@-]{0,255}")
"""A valid resource or parameter name for a secret. It cannot lead out of the directory."""
MAX_SECRET_BYTES = 65_536
SIGN = ".sign"


class SecretError(Exception):
    """A secret cannot be read or stored. The message may name the resource and parameter, but never the value."""


class NoSecret(SecretError):
    """The secret's file does not exist on this node."""


class NoSum(SecretError):
    """The secret's checksum file is missing or unreadable."""


class WrongSum(SecretError):
    """The secret's value does not match its checksum."""


def secrets_dir(root: Root) -> Path:
    return root.state_dir / "lrm" / "secrets"


def sum_of(value: str) -> str:
    return hashlib.md5(value.encode(), usedforsecurity=False).hexdigest()


def read(root: Root, resource_id: str, parameter: str) -> str:
    """Return the value of a secret after verifying its checksum. Raises SecretError."""
    path = _path(root, resource_id, parameter)
    name = f"parameter {parameter} of {resource_id}"
    try:
        value = _content(path)
    except FileNotFoundError:
        raise NoSecret(f"the secret {name} is not on this node: {path} is missing") from None
    except (OSError, UnicodeDecodeError) as error:
        raise SecretError(f"the secret {name} cannot be read: {error}") from error
    try:
        kept = _content(Path(f"{path}{SIGN}"))
    except (OSError, UnicodeDecodeError) as error:
        raise NoSum(f"there is no MD5 hash for the secret {name}: {error}") from error
    if kept != sum_of(value):
        raise WrongSum(f"MD5 hash mismatch for the secret {name}")
    return value


def check(resource_id: str, parameter: str, value: str) -> None:
    """Raise SecretError unless `write` accepts these names and this value."""
    _check_names(resource_id, parameter)
    if re.search("[\n\0\ud800-\udfff]", value) or len(value.encode()) > MAX_SECRET_BYTES:
        raise SecretError(f"a secret is one line of at most {MAX_SECRET_BYTES} bytes, in UTF-8")


def write(root: Root, resource_id: str, parameter: str, value: str) -> None:
    """Store a secret and its checksum on this node. Raises SecretError for an invalid name or value, and OSError."""
    check(resource_id, parameter, value)
    path = _path(root, resource_id, parameter)
    for directory in (secrets_dir(root).parent, secrets_dir(root), path.parent):
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    # Between the two renames, the new value does not match the old checksum and is rejected.
    _replace(path, f"{value}\n")
    _replace(Path(f"{path}{SIGN}"), f"{sum_of(value)}\n")


def remove(root: Root, resource_id: str, parameter: str) -> None:
    path = _path(root, resource_id, parameter)
    for file in (path, Path(f"{path}{SIGN}")):
        file.unlink(missing_ok=True)


def all_secrets(root: Root) -> list[tuple[str, str, str]]:
    """Return the (resource, parameter, value) of every secret on this node.

    Raises SecretError if one is damaged or access is denied. That happens in logd, which collects reports and is not
    root.
    """
    found = []
    directory = secrets_dir(root)
    try:
        if not whole_file.exists(directory):
            return []
    except OSError as error:
        raise SecretError(f"the secrets in {directory} cannot be read: {error.strerror}") from error
    for path in sorted(directory.glob("*/*")):
        if path.suffix != SIGN and NAME.fullmatch(path.name) and NAME.fullmatch(path.parent.name):
            found.append((path.parent.name, path.name, read(root, path.parent.name, path.name)))
    return found


def substitute(root: Root, resource_id: str, parameters: Mapping[str, str]) -> dict[str, str]:
    """Return the parameters with each `lrm://` replaced by its secret. Raises SecretError.

    A clone instance uses the secrets of its primitive.
    """
    filled = dict(parameters)
    for name, value in sorted(parameters.items()):
        if value == MAGIC:
            filled[name] = read(root, re.sub(r":[0-9]+$", "", resource_id), name)
    return filled


def stored_values(parameters: Mapping[str, str], filled: Mapping[str, str]) -> tuple[str, ...]:
    """Return the secrets that `substitute` has put into `filled`, and the secrets inside them."""
    values = [filled[name] for name, value in parameters.items() if value == MAGIC and filled[name] not in (MAGIC, "")]
    return (*values, *sorted(secrets_in((RECIPIENT, value) for value in values)))


def _check_names(*names: str) -> None:
    for name in names:
        if not NAME.fullmatch(name) or name.endswith(SIGN):
            raise SecretError(f"invalid name {name!r}: such a resource or parameter cannot have a secret")


def _path(root: Root, resource_id: str, parameter: str) -> Path:
    _check_names(resource_id, parameter)
    return secrets_dir(root) / resource_id / parameter


def _content(path: Path) -> str:
    descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC | os.O_NOFOLLOW | os.O_NONBLOCK)
    with os.fdopen(descriptor, "rb") as stream:
        data = stream.read(MAX_SECRET_BYTES + 2)
    if len(data) > MAX_SECRET_BYTES + 1:
        raise OSError(27, "is larger than a secret can be", str(path))
    return data.decode("utf-8").rstrip("\n")


def _replace(path: Path, text: str) -> None:
    scratch = path.with_name(f".{path.name}-{os.getpid()}")
    descriptor = os.open(scratch, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, 0o600)
    with os.fdopen(descriptor, "w", encoding="utf-8") as stream:
        stream.write(text)
        stream.flush()
        os.fsync(descriptor)
    scratch.rename(path)
