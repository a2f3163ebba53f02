// SPDX-License-Identifier: GPL-2.0-or-later
// Problems with their remedies, and accepted warnings, as every page shows them.

import { verbButton } from "./actions.js";
import { badge, notice, prose } from "./components.js";
import { h } from "./dom.js";
import { count } from "./format.js";
import { remedyControls } from "./remedies.js";
import { moment, remedy } from "./views/parts.js";

const SHOWN_PROBLEMS = 3;

function controlRow(...controls) {
  const present = controls.flat().filter(Boolean);
  return present.length > 0 && h("div", { class: "row remedies" }, present);
}

/** Return a reason of an explanation or a rehearsal, with its remedies. */
export function reasonNotice(tone, reason) {
  return notice(tone, reason.text, remedy(reason.remedy), controlRow(remedyControls(reason, { isReason: true })));
}

function problemItem(problem) {
  const { id, severity, text } = problem;
  const accept = severity === "warning" && verbButton("problems", "accept", id, {
    label: "Accept…", title: "Accept this warning", subjectText: text, kind: "small quiet",
  });
  return h("li", { class: "problem", "data-key": id },
    badge(severity, severity),
    h("div", null, h("p", null, prose(text)), remedy(problem.remedy), controlRow(remedyControls(problem), accept)));
}

/** Return a card with problems of the status, or null if there are none. */
export function problemsCard(problems) {
  if (!problems.length) return null;
  const list = (some) => h("ul", { class: "plain" }, some.map(problemItem));
  const rest = problems.slice(SHOWN_PROBLEMS);
  return h("section", { class: `card problems ${problems[0].severity}`, "data-key": "problems", "aria-label": "Problems" },
    h("h2", null, count(problems.length, "problem")),
    list(problems.slice(0, SHOWN_PROBLEMS)),
    rest.length > 0 && h("details", null, h("summary", null, `${rest.length} more`), list(rest)));
}

function acceptedItem({ id, user, accepted_at_s: since, expires_at_s: until, problem }) {
  const reopen = verbButton("problems", "reopen", id, { title: "Reopen this warning", subjectText: problem?.text ?? id, kind: "small" });
  return h("li", { class: "problem", "data-key": id },
    badge("neutral", "accepted"),
    h("div", null,
      h("p", null, problem ? prose(problem.text) : [h("code", null, id), " is not a warning at present"]),
      h("p", { class: "muted" }, `Accepted by ${user} on `, moment(since * 1000), ", until ", until ? moment(until * 1000) : "it is reopened"),
      controlRow(reopen)));
}

export function acceptedCard(accepted) {
  return accepted.length > 0 && h("details", { class: "card", "data-key": "accepted" },
    h("summary", null, `Accepted: ${count(accepted.length, "warning")}`),
    h("ul", { class: "plain", "aria-label": "Accepted warnings" }, accepted.map(acceptedItem)));
}

/** Return the cards with the problems and the accepted warnings that are about one of these nodes or resources. */
export function problemCardsOf(names, { problems, accepted }) {
  const concerns = (problem) => problem?.subjects.some((subject) => names.includes(subject));
  return [problemsCard(problems.filter(concerns)), acceptedCard(accepted.filter(({ problem }) => concerns(problem)))];
}
