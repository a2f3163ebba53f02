# SPDX-License-Identifier: GPL-2.0-or-later
"""The C structures and callback types of corosync's libraries.

Source: corosync 3.1.7, include/corosync: cpg.h, quorum.h, votequorum.h, cmap.h and cfg.h.
"""

from __future__ import annotations

from ctypes import (
    CFUNCTYPE,
    POINTER,
    Structure,
    c_char,
    c_char_p,
    c_int,
    c_size_t,
    c_uint8,
    c_uint32,
    c_uint64,
    c_void_p,
)

MODEL_V1 = 1


class Ring(Structure):
    _fields_ = (("node_id", c_uint32), ("sequence", c_uint64))


class Address(Structure):
    _fields_ = (("node_id", c_uint32), ("pid", c_uint32), ("reason", c_uint32))


class GroupName(Structure):
    _fields_ = (("length", c_uint32), ("value", c_char * 128))


class GroupMember(Structure):
    _fields_ = (("group", GroupName), ("node_id", c_uint32), ("pid", c_uint32))


class IoVector(Structure):
    _fields_ = (("base", c_char_p), ("length", c_size_t))


class CmapValue(Structure):
    _fields_ = (("type", c_int), ("length", c_size_t), ("data", c_void_p))


_ADDRESSES = (POINTER(Address), c_size_t)
_NODE_IDS = (c_uint32, POINTER(c_uint32))

OnDeliver = CFUNCTYPE(None, c_uint64, c_void_p, c_uint32, c_uint32, c_void_p, c_size_t)
OnGroup = CFUNCTYPE(None, c_uint64, c_void_p, *_ADDRESSES, *_ADDRESSES, *_ADDRESSES)
OnRing = CFUNCTYPE(None, c_uint64, Ring, *_NODE_IDS)
OnQuorum = CFUNCTYPE(None, c_uint64, c_uint32, Ring, *_NODE_IDS)
OnKey = CFUNCTYPE(None, c_uint64, c_uint64, c_int, c_char_p, CmapValue, CmapValue, c_void_p)
OnShutdown = CFUNCTYPE(None, c_uint64, c_int)


class CpgModel(Structure):
    _fields_ = (
        ("model", c_int),
        ("on_deliver", OnDeliver),
        ("on_group", OnGroup),
        ("on_ring", OnRing),
        ("flags", c_uint32),
    )


class QuorumModel(Structure):
    _fields_ = (("model", c_int), ("on_quorum", OnQuorum), ("on_node_list", c_void_p))


class CfgCallbacks(Structure):
    _fields_ = (("on_shutdown", OnShutdown),)


class VoteInfo(Structure):
    _fields_ = (
        ("node_id", c_uint32),
        ("node_state", c_uint32),
        ("node_votes", c_uint32),
        ("node_expected_votes", c_uint32),
        ("highest_expected", c_uint32),
        ("total_votes", c_uint32),
        ("quorum", c_uint32),
        ("flags", c_uint32),
        ("device_votes", c_uint32),
        ("device_name", c_char * 255),
    )


class LinkStatus(Structure):
    _fields_ = (
        ("enabled", c_uint8),
        ("connected", c_uint8),
        ("dynamically_connected", c_uint8),
        ("mtu", c_uint32),
        ("source", c_char * 256),
        ("destination", c_char * 256),
    )


class NodeStatus(Structure):
    _fields_ = (
        ("version", c_int),
        ("node_id", c_uint32),
        ("reachable", c_uint8),
        ("remote", c_uint8),
        ("external", c_uint8),
        ("wire_versions", c_uint8 * 3),
        ("links", LinkStatus * 8),
    )
