# SPDX-License-Identifier: GPL-2.0-or-later
"""Reading the configuration of a node from its root directory."""

from __future__ import annotations

import grp
import os
import pwd
import stat
from collections.abc import Mapping

from ha.heartbeat.io import cut_keys
from ha.heartbeat.model.api import DEFAULT_APIAUTH
from ha.heartbeat.model.authkeys import (
    FORBIDDEN_MODE,
    MAX_AUTHKEYS_BYTES,
    AuthKeys,
    AuthKeysError,
    KeyFileContent,
    parse_file,
)
from ha.heartbeat.model.ha_cf import MAX_HA_CF_BYTES, ApiAuth, HaCf, HaCfError
from ha.heartbeat.model.ha_cf_parser import parse
from ha.lib.crypto import fips
from ha.lib.crypto.ciphers import APPROVED
from ha.lib.errors import Error
from ha.lib.saved_text import ConfigError, decoded_with_raw_bytes
from ha.lib.whole_file import read_text
from ha.root import Root


def load(root: Root) -> HaCf:
    """Read the ha.cf of a node on heartbeat. Raises HaCfError with file and line, also if the file is missing.

    `ha.node_config.load` works on both cluster layers.
    """
    ha_cf = read(root)
    if ha_cf.cluster_layer != "heartbeat":
        raise HaCfError((f"{root.ha_cf}: this needs the cluster layer heartbeat, but the file selects corosync",))
    return ha_cf


def read(root: Root) -> HaCf:
    """Read and validate ha.cf, whichever cluster layer it selects. Raises HaCfError."""
    path = root.ha_cf
    try:
        return parse(read_text(path, MAX_HA_CF_BYTES), str(path))
    except OSError as error:
        raise HaCfError((f"{path}: {error.strerror}",)) from error
    except ConfigError as error:
        raise HaCfError((str(error),)) from error


def load_as_member(root: Root) -> HaCf:
    """Read the node's ha.cf, and check that it names this node or lets it join. Raises HaCfError."""
    ha_cf = load(root)
    check_membership(root, ha_cf)
    return ha_cf


def check_membership(root: Root, ha_cf: HaCf) -> None:
    """Raise HaCfError unless ha.cf names this node or lets it join."""
    node = root.node_name()
    if node not in ha_cf.nodes and ha_cf.autojoin != "any":
        raise HaCfError(
            [Error(f"{root.ha_cf}: this node, {node!r}, is not in any node line: ", "add it, or correct the host name")]
        )


def load_authkeys(root: Root) -> AuthKeys:
    """Read the cluster's keys. Raises AuthKeysError, also if the file is accessible to group or others."""
    return load_key_file(root).keys


def load_key_file(root: Root) -> KeyFileContent:
    """Return the keys as this node uses them (see `cut_keys`), with warnings. Raises AuthKeysError."""
    try:
        return cut_keys.apply(root, read_key_file(root))
    except OSError as error:
        raise AuthKeysError(f"{error.filename}: {error.strerror}") from error


def load_usable_keys(root: Root) -> KeyFileContent:
    """Return the keys for heartbeat itself. Raises AuthKeysError, also if FIPS mode forbids one of them."""
    content = load_key_file(root)
    if error := fips_error(root, content.keys):
        raise error
    return content


def fips_error(root: Root, keys: AuthKeys) -> AuthKeysError | None:
    """Return why this node cannot run with these keys in FIPS mode. Return None if it can, or is not in that mode."""
    signing = keys.signing_key()
    for key in (signing, *keys.keys) if fips.is_enabled() else ():
        if obstacle := key.fips_obstacle():
            replace = f"run `ha keys add --method {APPROVED}`, and follow its steps on all nodes"
            remedy = replace if key == signing else f"run on all nodes: ha keys remove {key.number}"
            return AuthKeysError(f"{root.authkeys}: key {key.number}: {obstacle}, so this node cannot start", remedy)
    return None


def read_key_file(root: Root) -> KeyFileContent:
    """Return the keys exactly as authkeys has them, without truncating any at `#`. Raises AuthKeysError."""
    path = root.authkeys
    try:
        with path.open("rb") as file:
            mode = stat.S_IMODE(os.fstat(file.fileno()).st_mode)
            data = file.read(MAX_AUTHKEYS_BYTES + 1)
    except OSError as error:
        raise AuthKeysError(f"{path}: {error.strerror}") from error
    if mode & FORBIDDEN_MODE:
        raise AuthKeysError(f"{path}: mode {mode:04o} gives other users access to the keys", f"run: chmod 600 {path}")
    try:
        return parse_file(decoded_with_raw_bytes(data, str(path), MAX_AUTHKEYS_BYTES), str(path))
    except ConfigError as error:
        raise AuthKeysError(str(error)) from error


def numeric_apiauth(rules: Mapping[str, ApiAuth]) -> dict[str, ApiAuth]:
    """Return the default apiauth rules overridden by `rules`, with users and groups resolved to numbers.

    Group members are listed as users too, because the kernel reports only a client's primary group. Unknown names are
    dropped. The user who runs this node is added to the defaults.
    """
    own = str(os.geteuid())
    numeric = {name: _numeric(rule) for name, rule in DEFAULT_APIAUTH.items()}
    numeric = {name: ApiAuth((*rule.uids, own), rule.gids) for name, rule in numeric.items()}
    return numeric | {name: _numeric(rule) for name, rule in rules.items()}


def _numeric(rule: ApiAuth) -> ApiAuth:
    uids, gids = [], []
    for name in rule.uids:
        if name.isdigit():
            uids.append(name)
        elif (uid := _uid(name)) is not None:
            uids.append(uid)
    for name in rule.gids:
        try:
            entry = grp.getgrgid(int(name)) if name.isdigit() else grp.getgrnam(name)
        except KeyError:
            gids += [name] if name.isdigit() else []
            continue
        gids.append(str(entry.gr_gid))
        uids += [uid for member in entry.gr_mem if (uid := _uid(member)) is not None]
    return ApiAuth(tuple(uids), tuple(gids))


def _uid(name: str) -> str | None:
    try:
        return str(pwd.getpwnam(name).pw_uid)
    except KeyError:
        return None
