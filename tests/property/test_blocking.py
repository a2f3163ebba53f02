# SPDX-License-Identifier: GPL-2.0-or-later
"""The crmd knows every resource that the scheduler leaves unmanaged or blocked, whichever rules pass."""

from __future__ import annotations

import itertools
import random

import pytest
from lxml import etree

from ha.crm.model.configuration import read_configuration
from ha.pe.core.reading import read
from tests.unit.pe.small_cib import DUMMY, cib, operation

YEARS = (2001, 2011)
MOMENTS = (900_000_000, 1_100_000_000, 1_700_000_000)
"""Before, between and after the YEARS at which rules change their result."""
ON_FAIL = ("block", "block", "ignore", "ignore", "restart", "stop", "demote", "fence")
MANAGEMENT = {"is-managed": ("true", "true", "false", "default", "invalid"), "maintenance": ("true", "false", "false")}
OPERATIONS = (
    'name="start" interval="0"',
    'name="stop" interval="0"',
    'name="demote" interval="0"',
    'name="migrate" interval="0"',
    'name="migrate_to" interval="0"',
    'name="monitor" interval="10s"',
    'name="monitor" interval="5s" role="Promoted"',
)
FAILURES = (("start", 0), ("stop", 0), ("demote", 0), ("migrate_to", 0), ("monitor", 10_000), ("monitor", 5_000))


class Generator:
    """Writes random definitions of a primitive A, and of everything that it inherits from."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.ids = (f"i{number}" for number in itertools.count())

    def chance(self, share):
        return self.random.random() < share

    def sets(self, choices, share):
        text = ""
        while self.chance(share):
            name = self.random.choice(sorted(choices))
            value = self.random.choice((*choices[name], "#default"))
            bound = self.random.choice(('operation="lt" end', 'operation="gt" start'))
            date = f'<date_expression id="{next(self.ids)}" {bound}="{self.random.choice(YEARS)}-01-01"/>'
            rule = f'<rule id="{next(self.ids)}">{date}</rule>' if self.chance(0.5) else ""
            text += (
                f'<meta_attributes id="{next(self.ids)}" score="{self.random.randrange(3)}">{rule}'
                f'<nvpair id="{next(self.ids)}" name="{name}" value="{value}"/></meta_attributes>'
            )
        return text

    def operations(self):
        text = ""
        for identity in self.random.sample(OPERATIONS, self.random.randrange(5)):
            on_fail = f' on-fail="{self.random.choice(ON_FAIL)}"' if self.chance(0.6) else ""
            enabled = ' enabled="false"' if self.chance(0.1) else ""
            text += (
                f'<op id="{next(self.ids)}" {identity}{on_fail}{enabled}>{self.sets({"on-fail": ON_FAIL}, 0.3)}</op>'
            )
        return f"<operations>{text}</operations>"

    def resources(self, share):
        template = f'<template id="T" {DUMMY}>{self.sets(MANAGEMENT, share)}{self.operations()}</template>'
        agent = 'template="T"' if self.chance(0.5) else DUMMY
        text = f'<primitive id="A" {agent}>{self.sets(MANAGEMENT, share)}{self.operations()}</primitive>'
        for tag in ("group", "clone"):
            if self.chance(0.5):
                text = f'<{tag} id="{tag}">{self.sets(MANAGEMENT, share)}{text}</{tag}>'
        return template + text

    def cib(self, history, share):
        """`share` is the chance of each further set with is-managed or maintenance."""
        root = etree.fromstring(cib(resources=self.resources(share), history=[{"n1": {"A": history}}]))
        for tag, sets in (("rsc", self.sets(MANAGEMENT, share)), ("op", self.sets({"on-fail": ON_FAIL}, 0.3))):
            root[0].append(etree.fromstring(f"<{tag}_defaults>{sets}</{tag}_defaults>"))
        return root


def is_left_running(root, now_s):
    cluster = read(etree.tostring(root), now_s)
    return any(resource.blocked or not resource.managed for resource in cluster.node("n1").running)


@pytest.mark.heavy_repeats
@pytest.mark.parametrize("seed", range(3))
def test_the_crmd_knows_every_resource_that_may_be_unmanaged(seed):
    generator, seen = Generator(seed), set()
    for _ in range(100):
        root = generator.cib(operation("A", "start", "n1"), share=0.45)
        is_left = any(is_left_running(root, now_s) for now_s in MOMENTS)
        is_known = "A" in read_configuration(root[0]).left_running
        assert is_known or not is_left, etree.tostring(root)
        assert is_known == is_left or root.find(".//rule") is not None, etree.tostring(root)
        seen.add((is_left, is_known))
    assert seen >= {(True, True), (False, False)}


@pytest.mark.heavy_repeats
@pytest.mark.parametrize(("task", "interval_ms"), FAILURES)
def test_the_crmd_knows_every_resource_that_a_failure_may_block(task, interval_ms):
    failure = operation("A", task, "n1", interval_ms=interval_ms, rc=1, call=2, name="A_last_failure_0")
    if task == "migrate_to":
        failure = failure.replace("/>", ' migrate_source="n1" migrate_target="n2"/>')
    generator, seen = Generator(f"{task} {interval_ms}"), set()
    for _ in range(100):
        root = generator.cib(operation("A", "start", "n1") + failure, share=0)
        is_left = any(is_left_running(root, now_s) for now_s in MOMENTS)
        is_known = "A" in read_configuration(root[0]).blocked_by([("A", task)])
        assert is_known or not is_left, etree.tostring(root)
        seen.add((is_left, is_known))
    assert seen >= {(True, True), (False, False)}
