# SPDX-License-Identifier: GPL-2.0-or-later
"""Compares the nodes of a PostgreSQL resource with its primary, by the rules of the set-up. Pure functions.

Problem. A replica replays an extension that its node lacks without an error, and its configuration is not replicated.
So a node that was fit at the set-up can fail its clients after a failover.

Rule. The primary reports what its databases need, and whom it admits. Each other node answers from its files, so its
server need not run. Rules that only a replica has are no finding, unless they reject clients.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from msgspec.structs import replace

from ha.client.drill.inquiries import node_words
from ha.client.drill.tasks import Task
from ha.client.drill.wording import first_few, then_again
from ha.client.problems import not_checked, warning
from ha.client.status.drills import EARLIER_RELEASE, NEEDS_UPGRADE, NO_PRIMARY, UNANSWERED
from ha.client.status.model import Finding
from ha.drill.model import Plan, Report, ServerFacts, ServerQuestion
from ha.postgresql.examination import access_differences, missing_software, preload_differences

MAX_SUBJECTS = 20


def database_tasks(tasks: Sequence[Task], reports: Mapping[str, Report]) -> list[Task]:
    """Return the tasks whose servers are compared. The nodes of a playground share one machine."""
    is_playground = any(each.node is not None and each.node.is_playground for each in reports.values())
    return [] if is_playground else [each for each in tasks if each.servers]


def primary_plans(tasks: Sequence[Task], reports: Mapping[str, Report], empty: Plan) -> dict[str, Plan]:
    """Return the plans by which the primaries report what they need. `reports` are those of the first round."""
    questions: dict[str, dict[str, ServerQuestion]] = defaultdict(dict)
    for task in (each for each in tasks if each.primary):
        questions[task.primary][task.name] = ServerQuestion(task.servers[task.primary])
    return {node: replace(empty, servers=each, node_words=node_words(reports)) for node, each in questions.items()}


def replica_plans(
    tasks: Sequence[Task], reports: Mapping[str, Report], primaries: Mapping[str, Report], empty: Plan
) -> dict[str, Plan]:
    """Return the plans by which the other nodes report what they lack of the needs in `primaries`."""
    questions: dict[str, dict[str, ServerQuestion]] = defaultdict(dict)
    for task in tasks:
        needs = primaries.get(task.primary, Report()).servers.get(task.name, ServerFacts()).needs
        for node, cluster in task.servers.items():
            if needs is not None and node != task.primary:
                questions[node][task.name] = ServerQuestion(cluster, needs)
    return {node: replace(empty, servers=each, node_words=node_words(reports)) for node, each in questions.items()}


def server_findings(task: Task, node: str, model: Report | None, own: Report | None) -> Iterator[Finding]:
    """Yield the findings about one node's server, given the primary's answer and its own."""
    name, primary, subjects = task.name, task.primary, (task.name, node)
    if not primary:
        yield not_checked(NO_PRIMARY, subjects, "its server was not examined, because no primary could be asked")
        return
    for answerer, report in ((primary, model), (node, own)):
        if gap := _gap(subjects, answerer, report):
            yield gap
            return
    assert model is not None and own is not None, "each has answered"
    theirs, here = model.servers[name], own.servers[name]
    assert theirs.needs is not None, "the primary's answer has its needs"
    if here.unread:
        reasons = first_few([f"{database} ({why})" for database, why in here.unread.items()])
        yield not_checked("drill-database-unreadable", subjects, f"these databases were not examined: {reasons}")
    for each in missing_software(primary, node, theirs.needs, here.lacks):
        text, remedy = f"{name}: {each.text}", then_again(each.remedy, name)
        yield warning("database-lacks", [*subjects, each.topic], text, remedy, among=each.items[:MAX_SUBJECTS])
    differences = list(preload_differences(primary, node, theirs.preloaded, here.preloaded))
    if own.key_id == model.key_id:
        differences += access_differences(primary, node, theirs.access, here.access)
    else:
        text = f"pg_hba.conf was not compared: {node} and {primary} sign with different keys"
        yield not_checked("drill-keys-differ", subjects, text)
    for each in differences:
        text, remedy = f"{name}: {each.text}", then_again(each.remedy, name)
        yield warning("replica-differs", [*subjects, each.topic], text, remedy, among=each.items[:MAX_SUBJECTS])


def _gap(subjects: tuple[str, str], answerer: str, report: Report | None) -> Finding | None:
    """Return why a node's report has no facts about the server of the resource, or None if it has."""
    text = f"its server was not examined on {answerer}"
    if report is None:
        return not_checked(UNANSWERED, subjects, f"{text}: it has not answered")
    if (facts := report.servers.get(subjects[0])) is None:
        return not_checked(NEEDS_UPGRADE, subjects, f"{text}: {EARLIER_RELEASE}")
    return not_checked("drill-database-unreadable", subjects, f"{text}: {facts.failure}") if facts.failure else None
