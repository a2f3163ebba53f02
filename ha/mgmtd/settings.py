# SPDX-License-Identifier: GPL-2.0-or-later
"""The settings of mgmtd, from /etc/ha.d/mgmtd.cf. The file is optional."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Callable
from pathlib import Path

from msgspec import Struct
from msgspec.structs import replace

from ha.config.spelling import did_you_mean, nearest
from ha.lib.directives import MAX_CONFIG_BYTES, ConfigError, Directive, absolute_path, boolean, decoded, directives
from ha.root import Root

MAX_PORT = 65535
_LISTEN = re.compile(r"(?:\[(?P<v6>[^\]]*:[^\]]*)\]|(?P<v4>[^:\[\]]+)):(?P<port>[0-9]{1,5})")
_HOST_NAME = re.compile(r"[a-z0-9_]([a-z0-9_.-]{0,251}[a-z0-9_])?")


class Address(Struct, frozen=True):
    """An IP address and a TCP port. With port 0 the kernel picks one."""

    host: str
    port: int

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    @property
    def is_loopback(self) -> bool:
        """True if only this machine can connect."""
        return ipaddress.ip_address(self.host).is_loopback


class Settings(Struct, frozen=True):
    """The content of mgmtd.cf."""

    listen: Address = Address("127.0.0.1", 5560)
    certificate: Path | None = None
    key: Path | None = None
    hosts: tuple[str, ...] = ()
    """Further names and addresses by which clients reach this node, in lower case."""
    metrics_token: bool = False
    """/metrics needs a token."""


def settings_file(root: Root) -> Path:
    """Return the path of mgmtd.cf."""
    return root.config_dir / "mgmtd.cf"


def read_settings(root: Root) -> Settings:
    """Return the node's settings, or the defaults if it has no mgmtd.cf. Raises ConfigError."""
    path = settings_file(root)
    try:
        with path.open("rb") as file:
            data = file.read(MAX_CONFIG_BYTES + 1)
    except FileNotFoundError:
        return Settings()
    except OSError as error:
        raise ConfigError(f"cannot read {path}: {error.strerror}") from error
    return parse_settings(decoded(data, str(path), MAX_CONFIG_BYTES), str(path))


def parse_settings(text: str, source: str) -> Settings:
    """Return the settings in `text`. `source` names the file in errors. Raises ConfigError."""
    settings = Settings()
    seen: dict[str, str] = {}
    for line in directives(text, source):
        name = line.name.lower()
        if name == "host":
            settings = replace(settings, hosts=(*settings.hosts, *_hosts(line)))
        elif name not in _READERS:
            like = nearest(name, [*_READERS, "host"])
            raise ConfigError(f"{line.where}: unknown directive {line.name!r}", did_you_mean(like))
        elif name in seen:
            raise ConfigError(f"{line.where}: {name} is already set at {seen[name]}", "remove one of the lines")
        else:
            seen[name] = line.where
            settings = replace(settings, **{name: _READERS[name](line)})
    for given, missing in (("certificate", "key"), ("key", "certificate")):
        if given in seen and missing not in seen:
            raise ConfigError(f"{seen[given]}: {given} is set without {missing}; TLS needs both")
    return settings


def parse_address(text: str) -> Address:
    """Return the address in `ADDRESS:PORT`. Raises ConfigError."""
    problem = f"invalid listen address {text!r}: expected an IP address and a port, as in 127.0.0.1:5560 or [::1]:5560"
    found = _LISTEN.fullmatch(text)
    if found is None or int(found["port"]) > MAX_PORT:
        raise ConfigError(problem)
    host = "127.0.0.1" if found["v4"] == "localhost" else found["v4"] or found["v6"]
    try:
        return Address(str(ipaddress.ip_address(host)), int(found["port"]))
    except ValueError:
        raise ConfigError(problem) from None


def _listen(line: Directive) -> Address:
    try:
        return parse_address(line.value)
    except ConfigError as error:
        raise ConfigError(f"{line.where}: {error}") from error


def _hosts(line: Directive) -> list[str]:
    return [_host(word, line.where) for word in line.value.replace(",", " ").split() or [""]]


def _host(word: str, where: str) -> str:
    name = word.lower().removesuffix(".")
    if _HOST_NAME.fullmatch(name):
        return name
    try:
        return str(ipaddress.IPv6Address(name.removeprefix("[").removesuffix("]")))
    except ValueError:
        raise ConfigError(f"{where}: invalid host {word!r}: expected a name or an IP address, without a port") from None


def _path(line: Directive) -> Path:
    return Path(absolute_path(line))


_READERS: dict[str, Callable[[Directive], object]] = {
    "listen": _listen,
    "certificate": _path,
    "key": _path,
    "metrics_token": boolean,
}
