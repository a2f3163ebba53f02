# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads the CIB from which a plan starts."""

from __future__ import annotations

from lxml.etree import _Element as Element

from ha.cib.language.parse import parse
from ha.cib.language.refusal import Refusal
from ha.client.plan.model import PlanError
from ha.client.source.cib import catch_up, read_cib
from ha.root import Root

PROGRAM = "ha"


def current_cib(root: Root) -> Element:
    """Return the <cib> element of the cluster, or of the file that the environment names."""
    return parsed_cib(read_cib(root, PROGRAM))


def cib_to_change(root: Root) -> Element:
    """Like `current_cib`, but with every change that another node has just acknowledged."""
    catch_up(root, PROGRAM)
    return current_cib(root)


def parsed_cib(xml: bytes) -> Element:
    with PlanError.wrapping(Refusal, prefix="the CIB cannot be read: "):
        return parse(xml)
