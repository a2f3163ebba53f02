// SPDX-License-Identifier: GPL-2.0-or-later
// One resource: its state and problems, why it runs where it does, what a node's loss would do to it, and its settings.

import { actionBar, verbButton } from "../actions.js";
import { url } from "../api.js";
import { badge, button, card, pageHeader, prose, resourceLink, stateBadge } from "../components.js";
import { fill, h, patch } from "../dom.js";
import { drillButton } from "../drills.js";
import { constraintsCard } from "../forms/constraints.js";
import { count } from "../format.js";
import { icon } from "../icons.js";
import { problemCardsOf, reasonNotice } from "../problems.js";
import { resourceReadiness } from "../readiness.js";
import { fullCount, instanceCount, overallState, stateOn } from "../resource_states.js";
import { store, subscribe } from "../store.js";
import { centreDrawing, dependencyView } from "./dependencies.js";
import { keepLoaded } from "./loader.js";
import { Pager } from "./paging.js";
import { bullets, figures, recordTable, someNodes } from "./parts.js";
import { detailsView } from "./resource_details.js";

const SEARCH_RESULTS = {
  nothing: "No simple change of the configuration brings it here.",
  timeout: "The search for a change that brings it here ran out of time.",
};

export function mount(container, { params: [id], signal }) {
  const region = () => h("div", { class: "stack" });
  const [state, details, placement, readiness, dependencies] = Array.from({ length: 5 }, region);
  const description = h("span");
  const actions = h("div", { class: "row" });
  const nodePages = new Pager("nodes", 8, () => explanation.redraw());
  const memberPages = new Pager("members", 10, showState);
  const edgePages = new Pager("dependencies", 25, () => graph.redraw());
  const operationPages = new Pager("operations", 8, () => settings.redraw());
  const refresh = button("Refresh", () => [settings, explanation, graph].forEach((part) => part.reload()), { kind: "small quiet" });
  fill(container,
    h("a", { class: "back", href: "#/" }, "‹ Cluster"), pageHeader(id, description, actions), state,
    h("div", { class: "columns top-aligned" },
      card(null, h("div", { class: "card-head" }, h("h2", null, "Why here, and not elsewhere"), refresh), placement),
      h("div", { class: "stack" }, readiness, card("Dependencies", dependencies))),
    details, constraintsCard(id, signal));

  function showState() {
    const { status } = store;
    const parts = status.resources.filter((resource) => resource.id === id || resource.parent === id);
    const names = [id, ...parts.flatMap((part) => [part.id, part.parent])];
    patch(actions, drillButton(id, "Drill"), actionBar("resources", id, usualButtons(id, parts)));
    patch(state, stateCard(id, status, memberPages), problemCardsOf(names, status));
    patch(readiness, resourceReadiness(parts, status));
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

/** Return the buttons for what an operator is likely to want. None of them is destructive. */
function usualButtons(id, parts) {
  const isDisabled = parts.length > 0 && parts.every(({ wanted }) => wanted === 0);
  const canMove = parts.some((part) => fullCount(part) === 1 || part.promoted.length > 0);
  return [
    isDisabled ? verbButton("resources", "start", id, { kind: "primary" }) : canMove && verbButton("resources", "move", id),
    verbButton("resources", "edit", id),
  ];
}

function whereabouts(resource) {
  const { status } = store;
  const names = [...new Set([...resource.differing.map(({ node }) => node), ...resource.promoted, ...resource.nodes])];
  const remarkOn = (name) => {
    const node = status.nodes.find((each) => each.name === name) ?? { name, flags: [] };
    const state = stateOn(node, resource, status);
    return state !== resource.state && [" ", stateBadge(state)];
  };
  return names.length ? someNodes(names, { remarkOn }) : "nowhere";
}

function instancesOf(resource) {
  const { displaced } = resource;
  return [instanceCount(resource), displaced > 0 && h("small", { class: "muted" }, ` ${count(displaced, "instance")} without a node that is online`)];
}

function stateOf(resource) {
  return h("span", { class: "row" }, stateBadge(overallState(resource)), !resource.managed && badge("warning", "unmanaged"));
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
      ["State", stateOf(own)], ["Active on", whereabouts(own)], ["Instances", instancesOf(own)],
      ["Agent", own.agent], own.parent && ["Part of", resourceLink(own.parent)]));
  }
  const bundle = status.bundles.find((each) => each.id === id);
  if (bundle) return replicasCard(bundle, pages);
  const members = status.resources.filter((resource) => resource.parent === id);
  const rows = pages.slice(members).map((member) => [
    resourceLink(member.id), stateOf(member), whereabouts(member), instancesOf(member), member.agent,
  ]);
  const headings = ["Member", "State", "Active on", "Instances", "Agent"];
  return rows.length ? card(null, recordTable("Members", headings, rows), pages.controls()) : null;
}

function explanationView(answer, pages) {
  return [
    h("p", { class: "lead" }, answer.summary),
    answer.causes.map((cause) => reasonNotice("warning", cause)),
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
