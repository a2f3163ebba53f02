# SPDX-License-Identifier: GPL-2.0-or-later
"""Metric families as OpenMetrics or Prometheus text, written by prometheus_client."""

from __future__ import annotations

from collections.abc import Iterable

from prometheus_client import CollectorRegistry, Metric, exposition
from prometheus_client.openmetrics import exposition as openmetrics
from prometheus_client.registry import Collector

from ha.client.metrics.family import Family

CONTENT_TYPES = {
    "openmetrics": "application/openmetrics-text; version=1.0.0; charset=utf-8",
    "prometheus": "text/plain; version=0.0.4; charset=utf-8",
}
FORMATS = tuple(CONTENT_TYPES)
END = "# EOF\n"
"""The last line in both formats, which shows that the text is complete. In Prometheus' format it is a comment."""


class _Collected(Collector):
    """Hands families that have been collected already to prometheus_client."""

    def __init__(self, families: Iterable[Family]) -> None:
        self._families = families

    def collect(self) -> Iterable[Metric]:
        for family in self._families:
            metric = Metric(family.name, family.help, family.kind, family.unit)
            name = f"{family.name}_total" if family.kind == "counter" else family.name
            for labels, value in family.samples.items():
                metric.add_sample(name, dict(labels), value)
            yield metric


def accepted_format(accept: str) -> str:
    """Return the one of FORMATS that an HTTP Accept header asks for. The default is Prometheus' format."""
    _, content_type = exposition.choose_encoder(accept)
    return "openmetrics" if content_type.startswith("application/openmetrics-text") else "prometheus"


def render(families: Iterable[Family], text_format: str = "openmetrics") -> str:
    """Return the text in one of FORMATS. Families without samples are left out."""
    assert text_format in FORMATS, text_format
    shown = [family for family in families if family.samples]
    names = [family.name for family in shown]
    assert len(set(names)) == len(names), "each family comes once"
    left_out = Family("ha_metrics_left_out", "Samples that were left out, for their number or for equal labels.")
    left_out.add(sum(family.left_out for family in shown))
    registry = CollectorRegistry()
    registry.register(_Collected((*shown, left_out)))
    if text_format == "openmetrics":
        text: str = openmetrics.generate_latest(registry).decode()  # type: ignore[no-untyped-call]
    else:
        text = exposition.generate_latest(registry).decode() + END
    return "\n".join(map(_with_plain_number, text.split("\n")))


def _with_plain_number(line: str) -> str:
    """Rewrite a sample's value such as 1.0 or 1e+06 as 1 or 1000000: shell scripts compare these as integers."""
    if not line or line.startswith("#"):
        return line
    series, _, text = line.rpartition(" ")
    value = float(text)
    if not abs(value) < 2**53:  # also infinities and NaN
        return line
    return f"{series} {int(value) if value.is_integer() else value}"
