# SPDX-License-Identifier: GPL-2.0-or-later
"""Chooses the implementation of the register that the configuration names."""

from __future__ import annotations

from ha.ccm.io.etcd import EtcdRegister
from ha.ccm.io.folder import FolderRegister
from ha.ccm.io.http import HttpRegister
from ha.ccm.io.register import Register
from ha.ccm.io.s3 import s3_register
from ha.ccm.io.transport import Tls
from ha.heartbeat.model.tie_breaker import TieBreakerConfig


def register_of(config: TieBreakerConfig) -> Register | None:
    """Return the register that the configuration names, or None for a ping node, which heartbeat monitors."""
    tls = Tls(config.ca, config.cert, config.cert_key)
    match config.kind:
        case "ping":
            return None
        case "lease":
            return FolderRegister(config.target)
        case "http":
            return HttpRegister(config.target, config.timeout_ms, tls)
        case "s3":
            return s3_register(
                config.target, config.timeout_ms, tls, region=config.region, credentials=config.credentials
            )
        case "etcd":
            return EtcdRegister(config.target.split(","), config.key, config.timeout_ms, tls, config.credentials)
