// SPDX-License-Identifier: GPL-2.0-or-later
// Earlier configurations: who changed what and when, the differences to the current one, and the return to one.

import { openChange } from "../actions.js";
import { url } from "../api.js";
import { badge, button, openDialog, pageHeader } from "../components.js";
import { fill, h } from "../dom.js";
import { count } from "../format.js";
import { differenceList } from "../plan.js";
import { may } from "../store.js";
import { keepLoaded } from "./loader.js";
import { moment, someNodes } from "./parts.js";

const STEP = 20;
const MAX_UNFOLDED = 3;

export function mount(container, { signal }) {
  const region = h("div", { class: "stack" });
  const subtitle = `Who changed the configuration, and when.${may("admin") ? "" : " Restoring needs the role admin."}`;
  let limit = STEP;
  fill(container,
    h("a", { class: "back", href: "#/config" }, "‹ Configuration"),
    pageHeader("History", subtitle, button("Refresh", () => list.reload())), region);

  function showOlder() {
    limit = region.querySelectorAll(".revision").length + STEP;
    list.redraw();
    list.reload();
  }

  // Reading the history is expensive, and entries must not move under the pointer, so it is not kept live.
  const list = keepLoaded(region, () => `/v1/config/history?limit=${limit}`, {
    what: "the history",
    signal,
    isLive: () => false,
    render: ({ configurations, more }) => [
      h("ol", { class: "plain card revisions", "aria-label": "Configurations" }, configurations.map((each) => revisionView(each, list.reload))),
      more && h("div", null, button(configurations.length < limit ? "Loading…" : "Show older ones", showOlder)),
    ],
  });
}

function revisionView(revision, onRestored) {
  const { number, admin_epoch: adminEpoch, current, time, differences } = revision;
  const name = adminEpoch ? `${adminEpoch}.${number}` : String(number);
  const action = (label, onclick) => button(label, onclick, { kind: "small", "aria-label": `${label} configuration ${name}` });
  return h("li", { class: "revision", "data-key": name },
    h("div", null,
      h("div", { class: "row" }, h("h2", null, `Configuration ${name}`), current && badge("ok", "current")),
      h("p", { class: "muted" }, time ? moment(Date.parse(time)) : "Time not known"),
      h("p", { class: "muted" }, authorOf(revision))),
    h("div", null, changesView(differences)),
    !current && h("div", { class: "row" },
      action("Compare", () => compare(name)), may("admin") && action("Restore", () => restore(name, onRestored))));
}

/** For a change through mgmtd, the program is the token, and the user is only mgmtd's own account. */
function authorOf({ user, program, node }) {
  const who = program.startsWith("token ") ? program : [user, program].filter(Boolean).join(" with ");
  return [who ? `By ${who}` : "Author not known", node && node !== program && [" on ", someNodes([node])]];
}

function changesView(differences) {
  if (differences === null) return h("p", { class: "muted" }, "This is the oldest configuration that is stored.");
  const rest = differences.slice(MAX_UNFOLDED);
  return [
    differenceList(differences.slice(0, MAX_UNFOLDED)),
    rest.length > 0 && h("details", null, h("summary", null, count(rest.length, "more change")), differenceList(rest)),
  ];
}

function compare(name) {
  const { dialog, body, footer } = openDialog(`Changes since configuration ${name}`);
  const open = new AbortController();
  dialog.addEventListener("close", () => open.abort());
  fill(footer, button("Close", () => dialog.close()));
  footer.firstChild.focus();
  keepLoaded(body, url`/v1/config/history/${name}/diff`, {
    what: "the differences",
    signal: open.signal,
    isLive: () => false,
    render: ({ differences }) => (differences.length ? differenceList(differences) : h("p", null, "It equals the current configuration.")),
  });
}

function restore(name, onDone) {
  openChange({
    title: `Restore configuration ${name}`,
    about: "This undoes all later changes. The list of nodes, standby, maintenance and stored secrets stay as they are now.",
    path: url`/v1/config/history/${name}/restore`,
    kind: "danger",
    onDone,
  });
}
