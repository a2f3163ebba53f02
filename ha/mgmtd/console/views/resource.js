// SPDX-License-Identifier: GPL-2.0-or-later
// One resource: its state, settings and past operations, why it runs where it does, and its dependencies.

import { verbButtons } from "../actions.js";
import { url } from "../api.js";
import { badge, button, card, notice, pageHeader, prose, resourceLink, stateBadge } from "../components.js";
import { fill, h, patch } from "../dom.js";
import { constraintsCard } from "../forms/constraints.js";
import { icon } from "../icons.js";
import { store, subscribe } from "../store.js";
import { centreDrawing, dependencyView } from "./dependencies.js";
import { keepLoaded } from "./loader.js";
import { Pager } from "./paging.js";
import { bullets, figures, recordTable, remedy, someNodes } from "./parts.js";
import { detailsView } from "./resource_details.js";

const SEARCH_RESULTS = {
  nothing: "No simple change of the configuration brings it here.",
  timeout: "The search for a change that brings it here ran out of time.",
};

export function mount(container, { params: [id], signal }) {
  const region = () => h("div", { class: "stack" });
  const [state, details, placement, dependencies] = [region(), region(), region(), region()];
  const description = h("span");
  const actions = h("div", { class: "row" }, verbButtons("resources", id));
  const nodePages = new Pager("nodes", 8, () => explanation.redraw());
  const memberPages = new Pager("members", 10, showState);
  const edgePages = new Pager("dependencies", 25, () => graph.redraw());
  const operationPages = new Pager("operations", 8, () => settings.redraw());
  const refresh = button("Refresh", () => [settings, explanation, graph].forEach((part) => part.reload()), { kind: "small quiet" });
  fill(container,
    h("a", { class: "back", href: "#/" }, "‹ Cluster"), pageHeader(id, description, actions), state, details,
    h("div", { class: "columns top-aligned" },
      card(null, h("div", { class: "card-head" }, h("h2", null, "Why here, and not elsewhere"), refresh), placement),
      card("Dependencies", dependencies)),
    constraintsCard(id, signal));

  function showState() {
    patch(state, stateCard(id, store.status, memberPages));
  }

  const settings = keepLoaded(details, url`/v1/resources/${id}/details`, {
    what: "the settings and past operations",
    signal,
    render: (answer) => detailsView(answer, operationPages),
  });
  const explanation = keepLoaded(placement, url`/v1/resources/${id}/explain`, {
    what: "the explanation",
    signal,
    render(answer) {
      patch(description, answer.description ?? "");
      return explanationView(answer, nodePages);
    },
  });
  const graph = keepLoaded(dependencies, url`/v1/resources/${id}/dependencies`, {
    what: "the dependencies",
    signal,
    render(answer) {
      if (!dependencies.querySelector(".graph")) requestAnimationFrame(() => centreDrawing(dependencies));
      return dependencyView(id, answer, store.status?.resources ?? [], edgePages);
    },
  });
  subscribe("status", showState, signal);
}

function whereabouts({ nodes, promoted }) {
  const names = [...new Set([...promoted, ...nodes])];
  return names.length ? someNodes(names, { promoted }) : "nowhere";
}

function stateOf(resource) {
  return h("span", { class: "row" }, stateBadge(resource.state), !resource.managed && badge("warning", "unmanaged"));
}

function replicasCard({ replicas }, pages) {
  const rows = pages.slice(replicas).map(({ name, state, promoted, node, address, container }) => [
    name, stateBadge(promoted && state === "started" ? "promoted" : state), node ? someNodes([node]) : "nowhere", address ?? "", resourceLink(container),
  ]);
  return card(null, recordTable("Replicas", ["Replica", "State", "Node", "Address", "Container"], rows), pages.controls());
}

/** Return the state of a primitive, of each member of a group or clone, or of each replica of a bundle. */
function stateCard(id, status, pages) {
  const own = status.resources.find((resource) => resource.id === id);
  if (own) {
    return card(null, figures(
      ["State", stateOf(own)], ["Active on", whereabouts(own)], ["Instances", `${own.running} of ${own.wanted}`],
      ["Agent", own.agent], own.parent && ["Part of", resourceLink(own.parent)]));
  }
  const bundle = status.bundles.find((each) => each.id === id);
  if (bundle) return replicasCard(bundle, pages);
  const members = status.resources.filter((resource) => resource.parent === id);
  const rows = pages.slice(members).map((member) => [
    resourceLink(member.id), stateOf(member), whereabouts(member), `${member.running} of ${member.wanted}`, member.agent,
  ]);
  const headings = ["Member", "State", "Active on", "Instances", "Agent"];
  return rows.length ? card(null, recordTable("Members", headings, rows), pages.controls()) : null;
}

function explanationView(answer, pages) {
  return [
    h("p", { class: "lead" }, answer.summary),
    answer.causes.map((cause) => notice("warning", cause.text, remedy(cause.remedy))),
    bullets([...answer.notes, ...answer.waiting].map(prose)),
    h("ul", { class: "plain verdicts" }, pages.slice(answer.nodes).map(verdictView)),
    pages.controls(),
  ];
}

function verdictView(verdict) {
  const terms = verdict.scores.map(({ score, reason }) => [
    h("dt", { class: score.startsWith("-") ? "against" : null }, /^[-+0]/.test(score) ? score : `+${score}`),
    h("dd", null, reason),
  ]);
  return h("li", { class: verdict.chosen ? "chosen" : null, "data-key": verdict.node },
    h("div", { class: "row" },
      icon("node"), h("h3", null, someNodes([verdict.node])), verdict.chosen ? badge("ok", "chosen") : badge("neutral", "not chosen")),
    h("p", null, verdict.reason),
    terms.length > 0 && h("dl", { class: "scores", "aria-label": `Scores on ${verdict.node}` }, terms),
    bullets(verdict.failures),
    verdict.suggestions.map(suggestionView),
    verdict.search in SEARCH_RESULTS && h("p", { class: "muted" }, SEARCH_RESULTS[verdict.search]));
}

function suggestionView({ text, commands, side_effects: sideEffects }, index) {
  return h("details", null,
    h("summary", null, `${index ? "Or" : "To run it here"}: ${text}`),
    h("pre", { class: "lines" }, commands.join("\n")),
    sideEffects.length > 0 && h("p", { class: "muted" }, `Then ${sideEffects.join("; ")}.`));
}
