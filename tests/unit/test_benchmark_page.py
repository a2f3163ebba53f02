# SPDX-License-Identifier: GPL-2.0-or-later
"""The benchmark command's arithmetic, and the page that it renders from saved figures."""

import re

import pytest

from tests.bench.__main__ import names
from tests.bench.headline import SECTIONS, idle
from tests.bench.headline.page import HEADLINE_PAGE, OTHER_BENCHMARKS, PARTS_PAGE, render_pages, row_cells
from tests.bench.headline.results import Result, Results
from tests.bench.headline.section import Row, jobs
from tests.documents import REPOSITORY

SAMPLES = [{"decision": 0.1, "last start": seconds, "whole": 30.0} for seconds in (1.0, 2.0, 25.0)]
DC_LOSS = {"hosts": 5, "resources": 300, "ours": SAMPLES, "pacemaker": SAMPLES[-1:]}


@pytest.mark.parametrize(
    ("row", "cells"),
    [
        (Row("a", 1001.4, 7899.0, "ms"), ["1,001 ms", "7,899 ms", "0.13"]),
        (Row("a", 9.999, 0.5, "s"), ["10.0 s", "0.50 s", "20.0"]),
        (Row("a", 61.25, "over 120 s", "s"), ["61.2 s", "over 120 s", ""]),
        (Row("a", 3, 0), ["3", "0", ""]),
        (Row("a", 0), ["0", "", ""]),
    ],
)
def test_a_row_has_a_ratio_only_for_two_positive_numbers(row, cells):
    assert row_cells(row) == ["a", *cells]


def test_the_cost_of_a_monitor_is_the_extra_time_of_all_hosts_for_each_extra_call():
    few, many = {"size": [3, 1], "ours": {"mean cpu%": 1.0}}, {"size": [3, 91], "ours": {"mean cpu%": 1.5}}
    assert idle.monitor_ms(few, many, "ours") == pytest.approx(5)


def test_saved_sections_are_shown_beside_missing_ones(tmp_path):
    results = Results(tmp_path)
    results.save("dc_loss", Result("One machine.", DC_LOSS))
    results.save("idle", Result("One machine.", "from an earlier run"))
    results.discard("idle")
    pages = render_pages({name: results.load(name) for name in SECTIONS})
    page = pages[HEADLINE_PAGE]
    assert "ONLY=scheduler" in pages[PARTS_PAGE] and "ONLY=scheduler" not in page
    assert "| From the loss being seen to the last start | 2.00 s | 25.0 s | 0.08 |" in pages[PARTS_PAGE]
    assert "Not measured. Run `make benchmarks ONLY=idle`." in page
    assert page.count("One machine.") == 1


def test_a_section_from_another_machine_names_it():
    gaps = {stack: {"restart": [1.0], "move": [1.0]} for stack in ("ours", "pacemaker")}
    pages = render_pages({"dc_loss": Result("First.", DC_LOSS), "service_gaps": Result("Second.", gaps)})
    page = pages[HEADLINE_PAGE]
    assert page.index("First.") < page.index("## Restarts") < page.index("Second.")
    assert "First." not in pages[PARTS_PAGE]


def test_the_page_names_every_benchmark_that_it_does_not_run_in_full():
    listed = {name for each in OTHER_BENCHMARKS.values() for name in each}
    assert set(names()) - listed == {"at_rest", "burst", "headline", "lab_stack", "remote_nodes", "service_gaps"}
    assert listed <= set(names())


def client_figures(gaps_s, fence_s):
    cuts = [{"gap": gap_s, "fence agent": fence_s, "release": 5.0, "dc": gap_s == gaps_s[0]} for gap_s in gaps_s]
    others = {"switchover": [0.5], "return": [0.1], "idle cpu%": 1.0, "writes": 2000, "lost": 3}
    return {"power cut": cuts, "versions": {"nginx": "1.0"}, **others}


def test_a_section_of_cases_needs_them_all_and_gives_gaps_with_and_without_the_fence_agent(tmp_path):
    results = Results(tmp_path)
    by_product = {"ours": client_figures([4.0, 2.5, 2.0], 0.5), "pacemaker": client_figures([11.0], 1.0)}
    by_product["vm"] = client_figures([16.5], 0.5)
    for job in jobs("clients"):
        assert results.load_whole("clients") is None
        results.save(job, Result("One machine.", by_product.get(job.split(".")[-1], client_figures([20.0], None))))
    page = render_pages({"clients": results.load_whole("clients")})[HEADLINE_PAGE]
    assert "|  | Heartbeat | Pacemaker | Ratio | Patroni | Ratio |" in page
    assert "**Power cut**: gap | 2.50 s | 11.0 s | 0.23 | 20.0 s | 0.12 |" in page
    assert "without the fence agent's time | 2.00 s | 10.0 s | 0.20 | 20.0 s | 0.10 |" in page
    assert "`profile vm` | 16.5 s | 11.0 s | 1.50 |" in page
    assert "was the DC | 4.00 s | 11.0 s | 0.36 |" in page
    assert "| 3 of 2,000 |" in page and page.count("One machine.") == 1


def test_a_name_selects_a_section_or_some_of_its_cases():
    assert jobs("idle") == ["idle"]
    assert jobs("clients.mariadb") == ["clients.mariadb.ours", "clients.mariadb.vm", "clients.mariadb.pacemaker"]
    assert jobs("clients.proxy.keepalived") == ["clients.proxy.keepalived"]
    assert jobs("clients.maria") == jobs("idle.ours") == []


def test_sections_without_saved_figures_keep_their_text_and_their_machine():
    published = [(REPOSITORY / path).read_text() for path in (HEADLINE_PAGE, PARTS_PAGE)]
    assert list(render_pages(dict.fromkeys(SECTIONS), published).values()) == published
    page = render_pages(dict.fromkeys(SECTIONS) | {"dc_loss": Result("Another.", DC_LOSS)}, published)[PARTS_PAGE]
    before, after = (text.split("\n## ") for text in (published[1], page))
    (changed,) = (new for old, new in zip(before, after, strict=True) if old != new)
    assert changed.startswith("Loss of the DC") and "Another." in changed


def test_the_readme_has_the_figures_that_the_page_has_for_clients():
    def figures(path, rows):
        section = (REPOSITORY / path).read_text().split("\n## What a client sees\n")[1].split("\n## ")[0]
        return sorted(re.findall(r"[\d.]+ [s%]", " ".join(re.findall(rows, section, re.MULTILINE))))

    gaps, ours_with_profile = r"^\| \*\*Power cut\*\*:.*", r"^\| \*\*Power cut\*\* with [^|]*\|[^|]*"
    assert figures("README.md", r"^\|.*") == figures(HEADLINE_PAGE, f"{gaps}|{ours_with_profile}") != []
