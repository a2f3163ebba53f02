# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha cluster stop`."""

from __future__ import annotations

import click

from ha.admin import lifecycle, stopping_all
from ha.cli.ha.changing import check_outage, show_actions, show_or_refuse, show_result, waiting
from ha.cli.ha.conventions import Mode, change_options, examples, root_option
from ha.cli.ha.lifecycle import machines_of
from ha.cli.render import terminal
from ha.cli.render.change_fields import record_plan
from ha.client.errors import ClientError, caused_by
from ha.client.exit_codes import Exit
from ha.client.outages.blocked import hanging_stops
from ha.client.outages.model import Assessment, Harm
from ha.client.proposals import read_cluster
from ha.client.rehearsal.stop_resets import resets_by_stop
from ha.client.source.workers import require_running_cluster
from ha.client.status.reading import disk_warnings
from ha.rmd.io.mode import haresources_mode
from ha.rmd.io.stopping import reset_warning
from ha.root import Root


@click.command(epilog=examples("ha cluster stop", "ha cluster stop --all"))
@click.option("--all", "everywhere", is_flag=True, help="Stop every node.")
@change_options
@root_option
def stop(everywhere: bool, mode: Mode, root: Root) -> None:
    """Stop the cluster on this node, or on all.

    This node's resources move to the other nodes first. The command refuses if a service would stay down without
    the node or its vote, or if a resource is blocked there. With --all, every resource stops where it is, and then the
    nodes stop; --no-wait still waits for all but this node. Unmanaged resources keep running.
    """
    require_running_cluster("ha cluster stop")
    own = root.node_name()
    if not lifecycle.needs_stop(root):
        if everywhere:
            remedy = "run this on a node where it does"
            raise ClientError(Exit.NOT_CONNECTED, f"the cluster does not run on {own}", remedy)
        terminal.line(f"the cluster does not run on {own}")
        return
    if warning := reset_warning(root):
        terminal.warn(warning)
    has_crm = not haresources_mode(root)
    for warning in disk_warnings(root, [own]) if has_crm and not everywhere else ():
        terminal.warn(warning)
    if warning := resets_by_stop(root, None if everywhere else [own]).warning:
        terminal.warn(warning)
    harms = _check(root, mode, everywhere) if has_crm else ()
    if mode.dry_run:
        subject = "With --force, the cluster" if harms and not mode.force else "The cluster"
        terminal.line(f"{subject} would be stopped on {'all nodes' if everywhere else own}.")
        if has_crm:
            plan = stopping_all.plan_stop(root, harms, everywhere=everywhere)
            record_plan(plan)
            show_actions(plan)
        return
    if everywhere:
        _stop_others(root, mode, has_crm, despite_blocked=bool(harms))
    with terminal.progress(f"stopping {own}"):
        if warnings := lifecycle.stop_local(root, wait=mode.wait, timeout_s=mode.timeout_s):
            terminal.warn(warnings)
    terminal.line(f"the cluster is {'stopped' if mode.wait else 'stopping'} on {own}")


def _check(root: Root, mode: Mode, everywhere: bool) -> tuple[Harm, ...]:
    """Return the harm of the stop. Raises OutageRefused if there is any, unless it is forced or this is a dry run."""
    if not everywhere:
        return check_outage(root, mode, absent=[root.node_name()]).harms
    assessment = Assessment(tuple(hanging_stops(read_cluster(root))))
    show_or_refuse(assessment, force=mode.force, dry_run=mode.dry_run)
    return assessment.harms


def _stop_others(root: Root, mode: Mode, has_crm: bool, *, despite_blocked: bool) -> None:
    listed = lifecycle.configured_nodes(root)
    if has_crm and not stopping_all.is_rest_of_interrupted_stop(root):
        try:
            with waiting("stopping all resources") as on_progress:
                result = stopping_all.stop_all_resources(root, timeout_s=mode.timeout_s, on_progress=on_progress)
            if despite_blocked:
                terminal.warn(*result.failures)
            else:
                show_result(result)
        except ClientError as error:
            remedy = "To run the resources again, run: ha cluster start --all"
            raise caused_by([error], f"{error}\nno node was stopped. ", remedy) from error
    with terminal.progress("stopping the other nodes"):
        stopped = stopping_all.stop_others(root, machines_of(root), timeout_s=mode.timeout_s)
    if stopped:
        terminal.line(f"the cluster is stopped on {', '.join(stopped)}")
    if absent := [name for name in listed if name not in (*stopped, root.node_name())]:
        terminal.warn(f"not reached: {', '.join(absent)}; if the cluster runs there, stop it there")
