// SPDX-License-Identifier: GPL-2.0-or-later
// Whether the next failover would work: the status's readiness, and what the loss of each node would do.

import { badge, nodeLink, prose, resourceLink } from "./components.js";
import { h } from "./dom.js";
import { count, duration } from "./format.js";
import { reasonNotice } from "./problems.js";
import { outcomeLook } from "./views/outcome.js";
import { bullets, someNames } from "./views/parts.js";

const SHOWN_NODES = 6;
const DOWN = ["stopped", "demoted", "blocked"];
const READINESS = {
  ready: ["ok", "Yes"],
  "not-ready": ["warning", "No"],
  unknown: ["neutral", "Unknown", "unknown"],
};

/** Return [tone, word, symbol] for the question whether the cluster is ready. */
export function readinessLook({ readiness }) {
  return READINESS[readiness];
}

function effectText({ result, nodes, promoted }) {
  return {
    moved: `moves to ${someNames(nodes, 3)}`,
    restarted: `restarts on ${someNames(nodes, 3)}`,
    promoted: `is promoted on ${someNames(promoted, 3)}`,
    reduced: `keeps running on ${someNames(nodes, 3)}`,
    started: `starts on ${someNames(nodes, 3)}`,
    stopped: "stays down",
    demoted: "has no promoted instance",
    blocked: "waits for an operator",
    unknown: "may or may not recover",
  }[result];
}

/** Return the effects in one line. A group whose members fare alike is named once, and routine comes last. */
function summaryOf(effects, omitted, { resources }) {
  const devices = resources.filter(({ agent }) => agent.startsWith("stonith:")).map(({ id }) => id);
  const isRoutine = ({ resource, result }) => result === "reduced" || (result === "moved" && devices.includes(resource));
  const texts = effects.toSorted((one, other) => isRoutine(one) - isRoutine(other)).map((effect) => {
    const alike = effects.filter((other) => other.service === effect.service && effectText(other) === effectText(effect));
    const isWhole = alike.length > 1 && alike.length === resources.filter(({ parent }) => parent === effect.service).length;
    return `${isWhole ? effect.service : effect.resource} ${effectText(effect)}`;
  });
  const distinct = [...new Set(texts)];
  const more = Math.max(0, distinct.length - 3) + omitted;
  return distinct.slice(0, 3).join("; ") + (more ? `; and ${more} more` : "");
}

/** Return the arguments of `badge` for a loss. A rehearsal knows only some reasons why a start fails, so only readiness is green. */
function lossLook({ survives, effects, is_current: isCurrent }, { readiness }) {
  if (!isCurrent) return ["neutral", "being rehearsed", "clock"];
  if (survives === null) return ["neutral", "unknown", "unknown"];
  if (!survives) return ["error", "outage"];
  if (effects.some(({ result }) => DOWN.includes(result))) return ["info", "partly recovers"];
  return readiness === "ready" ? ["ok", "recovers"] : ["info", "should recover"];
}

/** Return the reasons of the effects. Several resources often have the same one. */
function reasonsOf(effects) {
  const all = effects.flatMap((effect) => effect.reasons.map((reason) => [reason.text, [effect, reason]]));
  return [...new Map(all).values()].map(([effect, reason]) => reasonNotice(effect.is_problem ? "error" : "info", reason));
}

function lossDetails({ effects, omitted, notes, recovery_ms: recovery, is_current: isCurrent }) {
  return h("div", { class: "stack" },
    !isCurrent && h("p", { class: "muted" }, "The cluster has changed since this rehearsal. The next one is pending."),
    reasonsOf(effects),
    effects.length > 0 && h("ul", { class: "plain effects" }, effects.map((effect) => h("li", null,
      badge(...outcomeLook(effect)), h("span", null, resourceLink(effect.resource), ` ${effectText(effect)}`,
        DOWN.includes(effect.result) && !effect.is_problem && ", because it may run only there")))),
    omitted > 0 && h("p", { class: "muted" }, `And ${count(omitted, "more resource")}.`),
    bullets(notes.map(prose)),
    recovery !== null && h("p", { class: "muted" }, `The recovery takes at most ${duration(recovery)}, if every step needs its whole timeout.`));
}

function lossItem(loss, status) {
  const summary = summaryOf(loss.effects, loss.omitted, status) || (loss.isUnlisted ? "it is among many affected resources; the rehearsal page lists all" : "no resource is affected");
  return h("li", { "data-key": loss.node },
    h("details", null,
      h("summary", null, h("strong", null, `If ${loss.node} fails`), badge(...lossLook(loss, status)), h("span", null, summary)),
      lossDetails(loss),
      h("p", null, "Go to ", nodeLink(loss.node))));
}

function lossList(losses, status) {
  const rank = ({ survives }) => [false, null, true].indexOf(survives);
  const items = losses.toSorted((one, other) => rank(one) - rank(other)).map((loss) => lossItem(loss, status));
  const list = (some) => h("ul", { class: "plain losses" }, some);
  const rest = items.slice(SHOWN_NODES);
  return [list(items.slice(0, SHOWN_NODES)), rest.length > 0 && h("details", null, h("summary", null, count(rest.length, "more node")), list(rest))];
}

function section(title, ...children) {
  return h("section", { class: "card readiness", "data-key": "readiness", "aria-label": "Readiness" }, h("h2", null, title), children);
}

function muted(text) {
  return h("p", { class: "muted" }, text);
}

function noLosses({ nodes }) {
  return muted(nodes.length > 1 ? "Unknown: the loss of a node has not been rehearsed yet." : "A cluster of one node has no failover.");
}

/** Say why the outcomes of a rehearsal are not the whole answer. */
function caveat({ readiness, verdict, problems, losses }) {
  if (readiness === "ready" || (readiness === "unknown" && !losses.length)) return null;
  const assumption = losses.length ? " The outcomes below assume that every start and every fencing works, unless it is known to fail." : "";
  if (readiness === "unknown") {
    return muted((verdict === "error" ? "Readiness is unknown while the cluster has an error." : "Readiness is unknown, because not everything could be checked.") + assumption);
  }
  const threats = problems.filter(({ check }) => check === "readiness" || check === "fencing");
  return muted(`The cluster is not ready, because of ${count(threats.length, "problem")}.${assumption}`);
}

/** Return the card of the cluster view. */
export function clusterReadiness(status) {
  return status.mode === "crm" && section("If a node failed now", caveat(status), status.losses.length ? lossList(status.losses, status) : noLosses(status));
}

/** Return the card of a node's page. A node that is not online cannot fail. */
export function nodeReadiness(node, status) {
  if (status.mode !== "crm" || node.state === "offline" || node.state === "unclean") return null;
  const loss = status.losses.find((each) => each.node === node.name);
  return section(`If ${node.name} failed now`, caveat(status), loss
    ? [h("p", { class: "row" }, badge(...lossLook(loss, status)), !loss.effects.length && "No resource is affected."), lossDetails(loss)]
    : noLosses(status));
}

/** Return the card of a resource's page, with the effects on its primitives. `parts` are those of the status. */
export function resourceReadiness(parts, status) {
  if (status.mode !== "crm" || !parts.some(({ nodes }) => nodes.length)) return null;
  const ids = new Set(parts.map(({ id }) => id));
  const losses = status.losses.flatMap((loss) => {
    const effects = loss.effects.filter(({ resource }) => ids.has(resource));
    // A loss lists only the first of many affected resources.
    const mayBeOmitted = loss.omitted > 0 && parts.some(({ nodes }) => nodes.includes(loss.node));
    if (!effects.length && !mayBeOmitted) return [];
    const isUnknown = effects.length ? effects.some(({ result }) => result === "unknown") : loss.survives !== true;
    const survives = effects.some((effect) => effect.is_problem) ? false : isUnknown ? null : true;
    return [{ ...loss, effects, survives, omitted: 0, isUnlisted: !effects.length }];
  });
  const nothing = status.losses.length ? muted("The loss of a node does not affect it.") : noLosses(status);
  return section("If a node failed now", caveat(status), losses.length ? lossList(losses, status) : nothing);
}
