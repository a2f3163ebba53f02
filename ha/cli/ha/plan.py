# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha plan` and `ha apply`."""

from __future__ import annotations

import time
from pathlib import Path

import click

from ha.cib.language.node_names import node_key
from ha.cli.ha import applying
from ha.cli.ha.changing import assessed, check_outage, refusal_notices
from ha.cli.ha.command_line import UsageError
from ha.cli.ha.conventions import Mode, examples, force_option, reading_verb, root_option, warn_if_given
from ha.cli.render import json_answer, terminal
from ha.cli.render.change_fields import record_plan, record_written
from ha.cli.render.plan import show_plan
from ha.client import changes, configuration
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.plan import edits
from ha.client.plan.failed_starts import drill_advice, failed_starts, fence_devices, retry_advice
from ha.client.plan.model import Plan
from ha.client.source.cib import read_cib
from ha.client.source.durations import DurationError, parse_duration
from ha.config.form.tree import Form
from ha.root import Root

FILE = click.Path(path_type=Path)


@click.command(
    context_settings={"ignore_unknown_options": True},
    epilog=examples(
        "ha plan --file cluster.yaml",
        "ha plan --merge --file database.yaml",
        "ha plan crm_standby --node n1 --update on",
        "ha plan --save move.json -- crm_resource --move -r web -N n2",
        "ha plan -- pcs resource disable web",
    ),
)
@click.option("--file", "yaml", type=FILE, metavar="FILE", help="Plan what 'ha apply FILE' would do with this YAML.")
@applying.merge_option
@click.option("--edit", "edit", is_flag=True, help="Make the change to the CIB's XML in $EDITOR.")
@click.option("--cib", "xml", type=FILE, metavar="FILE", help="The change is in this edited copy of the CIB.")
@click.option("--save", "save", type=FILE, metavar="FILE", help="Save the plan for 'ha apply'.")
@click.option("--all", "everything", is_flag=True, help="List everything, probes and monitors too.")
@click.option("--exit-code", is_flag=True, help="Exit with 1 if the change differs from the cluster's configuration.")
@reading_verb
@click.argument("command", nargs=-1, type=click.UNPROCESSED)
def plan(
    root: Root, yaml: Path | None, merge: bool, edit: bool, xml: Path | None, save: Path | None, everything: bool,
    exit_code: bool, as_json: bool, command: tuple[str, ...],
) -> None:  # fmt: skip
    """Show a change and the actions that it would cause, in order. Nothing is changed.

    The change is a YAML file, or any COMMAND that you would use on the cluster. COMMAND works on a copy of the CIB. It
    has no access to the running cluster, and can write files only in the temporary, home and current folders.

    A saved plan of a YAML file is valid until the configuration changes. Any other plan is valid until anything in the
    CIB changes.
    """
    if merge and yaml is None:
        if len(command) != 1:
            raise click.UsageError("--merge needs a YAML file: give --file FILE")
        yaml, command = Path(command[0]), ()  # as for `ha apply --merge FILE`
    if sum((yaml is not None, edit, xml is not None, bool(command))) != 1:
        raise click.UsageError("give exactly one of --file FILE, --cib FILE, --edit and COMMAND")
    warnings: list[str] = []
    if yaml is not None:
        content = configuration.read(yaml, merge=merge)
        made, found = (
            (changes.refresh(root, content), ()) if isinstance(content, Plan) else _plan_of_form(root, content, yaml)
        )
        warnings += found
    else:
        cib = read_cib(root, changes.PROGRAM)
        if command:
            changed = edits.by_command(cib, command, root, warnings)
        else:
            changed = edits.from_file(xml) if xml is not None else edits.by_editor(cib)
        if changes.is_live():
            changed = edits.with_present_records(cib, changed, warnings)
        made = changes.plan_between(cib, changed, int(time.time()), root)
        if command and made.preparation is not None:
            warnings.append(
                f"the command by itself does not wait for {', '.join(made.preparation.resources)} to stop, so a "
                "service may stay down or run twice. Plan it with --save FILE, and run: ha apply FILE"
            )
    if save is not None:
        made.save(save)
    assessment = assessed(root, made)
    warnings += (*assessment.warnings, *refusal_notices(assessment))
    terminal.warn(*warnings)
    if as_json:
        shown = {name: getattr(made, name) for name in ("revision", "differences", "steps", "rests")}
        shown |= {"failed_checks": assessment.failed_checks} if assessment.failed_checks else {}
        shown |= {"refusals": assessment.harms} if assessment.harms else {}
        terminal.print_json({"changed": not made.is_empty, **shown, "warnings": warnings})
    else:
        show_plan(made, everything=everything)
        if save is not None:
            terminal.line()
            terminal.line(f"To apply it, run: ha apply {save}")
    if exit_code and not made.is_empty:
        raise SystemExit(Exit.ERROR)


def _plan_of_form(
    root: Root, content: Form | bytes, file: Path, new_nodes: tuple[str, ...] = ()
) -> configuration.Proposal:
    if isinstance(content, bytes):
        remedy = "Plan a whole CIB with 'ha plan --cib FILE', or convert it with 'CIB_file=FILE ha config export'"
        raise ClientError(Exit.DATA_ERROR, f"{file} is XML, not YAML. ", remedy)
    with terminal.progress("planning"):
        return configuration.plan_form(root, content, nodes=[node_key(name) for name in new_nodes])


@click.command(
    epilog=examples(
        "ha apply cluster.yaml",
        "ha apply --merge database.yaml",
        "ha config export | sed s/10s/20s/ | ha apply --yes -",
    )
)
@applying.merge_option
@applying.yes_option
@click.option("--dry-run", is_flag=True, help="Print the plan and change nothing.")
@click.option("--no-wait", is_flag=True, help="Do not wait for the outcome.")
@click.option("--timeout", default="20min", metavar="DURATION", show_default=True, help="How long to wait.")
@force_option
@click.option("--secrets-only", is_flag=True, help="Store the file's secrets on this node, and change nothing else.")
@click.option("--new-node", "new_nodes", multiple=True, metavar="NAME",
              help="With --dry-run: the file may name this node, which is yet to be added.")  # fmt: skip
@root_option
@click.argument("file", type=FILE)
def apply(
    root: Root,
    merge: bool,
    yes: bool,
    dry_run: bool,
    no_wait: bool,
    timeout: str,
    force: bool,
    secrets_only: bool,
    new_nodes: tuple[str, ...],
    file: Path,
) -> None:
    """Make the sections of a YAML file the configuration, or apply a saved plan, and wait for the outcome.

    Sections that the file omits stay as they are. Within a section that it has, what it lacks is deleted. With
    --merge, each entry of the file is added or replaces the entry of that name, and all others stay.

    The command asks before it deletes anything or stops a resource. A saved plan counts as approved. Deleted and
    renamed resources are stopped first, even with --no-wait.

    New secrets reach the other nodes by ssh. Without ssh, first run the command with --secrets-only on every node.

    \b
    Exit codes:
        1  a resource failed, or the outcome differs from the plan
       65  the file is malformed
       78  the file names an unknown agent, parameter, node or the like
      103  the cluster changed after you saved or confirmed the plan; nothing is written
      107  --yes or --force is needed, or a deleted resource cannot be stopped
      124  the cluster is still busy after --timeout
    """
    with ClientError.wrapping(DurationError, Exit.USAGE, "--timeout: "):
        mode = Mode(dry_run, not no_wait, parse_duration(timeout), force)
    if new_nodes and (secrets_only or not dry_run):
        raise UsageError("--new-node needs --dry-run, and excludes --secrets-only. ", "Add the node first")
    content = configuration.read(file, merge=merge)
    if (secrets_only or new_nodes) and not isinstance(content, Form):
        raise ClientError(Exit.DATA_ERROR, f"{file} is not YAML, which --secrets-only and --new-node need")
    if secrets_only and isinstance(content, Form):
        _store_secrets(root, content, dry_run)
    elif not isinstance(content, Plan):
        made, warnings = _plan_of_form(root, content, file, new_nodes)
        terminal.warn(*warnings)
        applying.carry_out(
            root, made, mode, approved=yes, again=lambda: _plan_of_form(root, content, file).plan, can_merge=not merge
        )
    elif content.configuration:
        made = changes.refresh(root, content)
        approved = {(step.operation, step.resource) for step in content.interruptions}
        is_as_saved = all((step.operation, step.resource) in approved for step in made.interruptions)
        applying.carry_out(root, made, mode, approved=yes or is_as_saved)
    else:
        _apply_exactly(root, changes.refresh(root, content), mode)


def _store_secrets(root: Root, form: Form, dry_run: bool) -> None:
    warn_if_given("--yes", "--no-wait", "--timeout", "--force", because="with --secrets-only")
    differences = configuration.store_own_secrets(root, form, dry_run=dry_run)
    json_answer.add_fields(changed=bool(differences) and not dry_run, secrets=differences)
    for each in differences:
        terminal.line(f"secret {each.name} {'would be' if dry_run else 'is'} stored on this node")
    cib, names = changes.current_cib(root), {each.name.partition(" ")[0] for each in differences}
    failed = failed_starts(cib, names)
    advice = [*map(retry_advice, failed), *map(drill_advice, sorted(fence_devices(cib, names) - set(failed)))]
    terminal.warn(*(f"{each}, when all nodes have the secret" for each in advice))
    if not differences:
        terminal.line("Nothing to change.")


def _apply_exactly(root: Root, made: Plan, mode: Mode) -> None:
    """Apply a saved plan that was made from a command, rather than from a YAML file."""
    record_plan(made)
    check_outage(root, mode, made)
    if mode.dry_run:
        show_plan(made)
    elif made.is_empty:
        terminal.line("The plan changes nothing: nothing is done.")
    else:
        with applying.progress_and_signals(made):
            revision = changes.write(root, made, timeout_s=mode.timeout_s, force=True)  # assessed above
        record_written()
        terminal.line(f"applied as revision {revision}")
        applying.wait(root, made, mode)
