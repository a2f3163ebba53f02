# SPDX-License-Identifier: GPL-2.0-or-later
"""The checks of the CIB.

Since the CIB is in effect already, only a mistake that keeps a resource from running or a setting from working is an
error. An unknown parameter, meta attribute or node is a warning.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from ha.cib.language import preflight, tolerance
from ha.cib.language.options import ClusterOptions
from ha.client.check.cib_traps import traps
from ha.client.check.concerns import Concerns
from ha.client.check.fence_traps import fence_traps
from ha.client.check.resource_checks import ResourceChecks
from ha.client.check.two_nodes import is_pair
from ha.client.problems import Problem, error, problem, warning
from ha.client.source.cib_choice import chosen_file
from ha.client.source.cluster_layer import node_addresses
from ha.client.source.member_reports import MemberReport, member_reports
from ha.config.agents import Catalog
from ha.config.cluster_findings import constraint_errors, fences, fences_by_watchdog, value_errors
from ha.config.validation import validator
from ha.config.validation.attributes import META_WORDS
from ha.config.validation.finding import Finding as ValidationFinding
from ha.pe.core.status.failcounts import base_name
from ha.pe.explain.order_cycles import order_cycles
from ha.pe.model.cluster import Cluster
from ha.pe.view import primitives
from ha.root import Root

POLICY = ClusterOptions.no_quorum_policy.name
PREVENT_A_START = ("agent", "missing-parameter")
ABOUT_SOFTWARE = ("agent", "metadata", "enabled-at-boot")
NOT_IN_VALUE_ERRORS = (*(META_WORDS.keys() - {"target-role"}), *preflight.ATTRIBUTES.values())


def errors(root: Root, cluster: Cluster, catalog: Catalog) -> Iterator[Problem]:
    """Yield the errors, except order cycles."""
    if cluster.fencing_enabled and not fences(cluster):
        text = "stonith-enabled is true and there is no fence device: no resource is started"
        remedy = "add one with `ha fencing add`; `ha agent list stonith` shows the agents"
        yield error("no-fence-device", (), text, remedy)
    if fences_by_watchdog(cluster) and cluster.options.no_quorum_policy == "ignore":
        text = (
            "no-quorum-policy=ignore and stonith-watchdog-timeout do not go together: a node that runs resources "
            "without quorum is reset by its watchdog"
        )
        remedy = "set no-quorum-policy to stop, or stonith-watchdog-timeout to 0"
        yield error("option-conflict", [POLICY, ClusterOptions.fencing_watchdog_timeout_ms.name], text, remedy)
    yield from (error("value", subjects, text) for subjects, text in value_errors(cluster))
    yield from (error("constraint", [each.element, each.key], str(each)) for each in constraint_errors(cluster))
    checks = ResourceChecks(cluster)
    yield from checks.value_errors()
    if chosen_file() is None:
        yield from checks.command_errors(root)
        yield from _of_this_node(root, cluster, _agent_errors(cluster, catalog))


def _of_this_node(root: Root, cluster: Cluster, findings: Iterable[Problem]) -> Iterable[Problem]:
    """Leave out the findings about this node's software that do not matter here, as on a node that only votes."""
    if chosen_file() is not None or cluster.node(root.node_name()) is None:
        return findings
    concerns = Concerns(cluster, root.node_name())
    return (each for each in findings if each.code not in ABOUT_SOFTWARE or concerns.applies(each))


def _agent_errors(cluster: Cluster, catalog: Catalog) -> Iterator[Problem]:
    """Yield the missing agents and parameters of the resources that do not run."""
    active = _active(cluster)
    for configuration in cluster.document.root.findall("configuration"):
        if any(each.get("id") not in active for each in configuration.iter("primitive")):
            found = validator.validate_agents(configuration, catalog)
            yield from (_finding(each, is_error=True) for each in found if _is_error(each, active))


def cycles(cluster: Cluster) -> Iterator[Problem]:
    """Yield an error for each cycle of order constraints."""
    for configuration in cluster.document.root.findall("configuration"):
        for each in order_cycles(configuration):
            yield error("order-cycle", sorted(each.constraints), each.text, each.remedy)


def warnings(root: Root, data: bytes, cluster: Cluster, catalog: Catalog) -> Iterator[Problem]:
    """Yield warnings about settings that are valid but probably unintended, and about mistakes that `errors` omits."""
    yield from () if cluster.fencing_enabled else _without_fencing(cluster, is_pair=is_pair(root, cluster))
    active = _active(cluster)
    for configuration in cluster.document.root.findall("configuration"):
        found = validator.validate(
            configuration,
            catalog,
            offline=chosen_file() is not None,
            with_cycles=False,
            node_addresses=node_addresses(root),
        )
        others = (each for each in found if not _is_reported(each) and not _is_error(each, active))
        yield from _of_this_node(root, cluster, (_finding(each, is_error=False) for each in others))
    yield from (*traps(cluster), *fence_traps(data))
    checks = ResourceChecks(cluster)
    yield from checks.remote_warnings()
    tolerates = cluster.document.root.find(f"configuration//nvpair[@name='{tolerance.NAME}']") is not None
    if (checks.valid or tolerates) and chosen_file() is None:
        members = [node.name for node in cluster.nodes if node.online and not node.is_remote_kind]
        reports = member_reports(root, members)
        yield from checks.release_warnings(reports) if checks.valid else ()
        yield from intolerant_members(reports) if tolerates else ()


def intolerant_members(reports: Mapping[str, MemberReport]) -> Iterator[Problem]:
    """Yield a warning for each member whose release ignores tolerate-timeouts."""
    for node in (each.node for each in reports.values() if each.is_before_0_4):
        text = f"{node} has an earlier release and ignores {tolerance.NAME}, so each timeout is a failure there"
        yield warning("no-effect", [node, tolerance.NAME], text, f"upgrade {node}")


def _is_reported(finding: ValidationFinding) -> bool:
    """Return True if another check has found this mistake by its own means."""
    if (finding.kind, finding.key) in (("no-effect", "target-role"), ("conflict", "pcmk_host_map")):
        return True
    if finding.kind == "constraint":
        return finding.severity == "error"
    return finding.kind == "value" and finding.key not in NOT_IN_VALUE_ERRORS


def _without_fencing(cluster: Cluster, *, is_pair: bool) -> Iterator[Problem]:
    policy = cluster.options.no_quorum_policy
    if is_pair and policy != "ignore":
        loss = "if one of the two nodes is lost, the other takes nothing over until you run `ha fencing confirm NODE`"
        remedy = "configure fencing, or a tie_breaker or quorum device"
        yield warning("no-fencing", (), f"stonith-enabled is false: {loss}", remedy)
        return
    grace = cluster.options.text(ClusterOptions.takeover_grace_ms)
    risk = f"takeover-grace {grace} covers a partitioned node, but not a frozen one or a failed stop"
    if cluster.options.takeover_grace_ms == 0:
        risk = "with takeover-grace 0 nothing prevents a resource from running on two nodes"
    remedy = "configure fencing: data that two nodes write at once is lost"
    yield warning("no-fencing", (), f"stonith-enabled is false: {risk}", remedy)
    if policy == "freeze":
        risk = "a lost node may keep running its resources, so they move only when it is confirmed down by hand"
        text = f"no-quorum-policy=freeze without fencing: {risk}"
        remedy = "configure fencing, or set no-quorum-policy to stop"
        yield warning("option-conflict", [POLICY, ClusterOptions.fencing_enabled.name], text, remedy)


def _active(cluster: Cluster) -> set[str]:
    """Return the ids of the resources that run without a failure, and of their templates."""
    running = {base_name(each.id) for each in primitives(cluster.resources) if each.active and not each.failed}
    derived = cluster.document.root.iterfind("configuration/resources//primitive[@template]")
    return running | {each.get("template", "") for each in derived if each.get("id") in running}


def _is_error(finding: ValidationFinding, active: set[str]) -> bool:
    """Return True if the finding prevents a start and its resource is not running.

    A running resource evidently has what it needs on its node, whatever the local agent declares.
    """
    return finding.severity == "error" and finding.kind in PREVENT_A_START and finding.element not in active


def _finding(found: ValidationFinding, *, is_error: bool) -> Problem:
    remedies = {
        "agent": "install the agent on every node that may run the resource, or correct its name: ha agent list",
        "missing-parameter": f"ha resource set {found.element} {found.key}=VALUE",
    }
    remedy = found.remedy or remedies.get(found.kind, "")
    subjects = [found.element, found.key, found.value if found.kind in ("node", "resource") else ""]  # never a secret
    return problem("error" if is_error else "warning", found.kind, subjects, found.problem, remedy)
