// SPDX-License-Identifier: GPL-2.0-or-later
// The buttons that test the fence devices and drill a resource, and the dialog with the result.

import { changeEvents } from "./actions.js";
import { request, url } from "./api.js";
import { badge, button, empty, errorNotice, loading, notice, openDialog, prose } from "./components.js";
import { fill, h } from "./dom.js";
import { may, store } from "./store.js";
import { remedy } from "./views/parts.js";

async function run({ title, about, path, view }) {
  const { dialog, body, footer } = openDialog(title);
  const result = h("div", { class: "stack", "aria-live": "polite" }, loading("Waiting for the nodes…"));
  fill(body, h("p", { class: "muted" }, about), result);
  fill(footer, button("Close", () => dialog.close()));
  footer.firstChild.focus();
  try {
    fill(result, view((await request("POST", path)).data));
    changeEvents.dispatchEvent(new Event("changed"));
  } catch (error) {
    fill(result, errorNotice(error, "There is no result"));
  }
}

function startButton(label, kind, test) {
  return may("operator") && store.status?.mode !== "haresources" && button(label, () => run(test), { kind, "data-key": label });
}

/** While fencing is disabled, a device that fails its test does not count. */
function fencingView({ findings, drills }) {
  const failed = drills.flatMap(({ device, node, checks }) => checks.filter(({ ok }) => !ok)
    .map((check) => ({ what: `${check.action} of ${device} from ${node}: ${check.reason}`, remedy: check.remedy })));
  const shown = findings.length ? findings : failed;
  return shown.length ? shown.map((each) => notice("warning", each.what, remedy(each.remedy)))
    : notice("ok", "The fence devices have passed the test");
}

export function fenceTestButton(kind = "") {
  return startButton("Test fencing", kind, {
    title: "Test fencing",
    about: "Each node asks the fence devices that it may use for their state. Nothing is switched.",
    path: "/v1/fencing/drill",
    view: fencingView,
  });
}

const OUTCOMES = { ok: ["ok", "could run"], failed: ["error", "failed"], unchecked: ["neutral", "not checked", "unknown"] };

function resultItem({ resource, node, outcome, is_running: isRunning, problems, notes, unchecked }) {
  const look = outcome === "ok" && isRunning ? ["ok", "runs there"] : OUTCOMES[outcome];
  return h("li", null, h("div", null,
    h("p", { class: "row" }, h("strong", null, node ? `${resource} on ${node}` : resource), badge(...look)),
    problems.map((problem) => [h("p", null, prose(problem.text)), remedy(problem.remedy)]),
    [...new Set([...unchecked, ...notes])].map((note) => h("p", { class: "muted" }, prose(note)))));
}

function drillView({ results }) {
  const rank = ({ outcome }) => ["failed", "unchecked", "ok"].indexOf(outcome);
  const items = results.toSorted((one, other) => rank(one) - rank(other)).map(resultItem);
  return items.length ? h("ul", { class: "plain objects", "aria-label": "Results of the drill" }, items) : empty("There is nothing to drill");
}

export function drillButton(id, label, kind = "") {
  return startButton(label, kind, {
    title: `Drill ${id}`,
    about: "Each node that may run it checks whether it could. Nothing is started or moved.",
    path: url`/v1/resources/${id}/drill`,
    view: drillView,
  });
}
