// SPDX-License-Identifier: GPL-2.0-or-later
// What a resource depends on and what depends on it, as a drawing and as sentences.
// A box is an outermost resource with its members. An arrow leads from a resource to one that it depends on.

import { url } from "../api.js";
import { empty, lookOf, resourceLink } from "../components.js";
import { h, svg } from "../dom.js";
import { clip, count } from "../format.js";
import { overallState } from "../resource_states.js";
import { layOut } from "./layers.js";
import { bullets, someNames } from "./parts.js";

const MAX_BOXES = 24;
const MAX_MEMBERS = 6;
const MAX_LABEL_LINES = 3;
const BOX_WIDTH = 184;
const HEAD_HEIGHT = 48;
const MEMBER_HEIGHT = 26;
const LINE_HEIGHT = 16;
const CHARACTER_WIDTH = 6.4;

/** Return the view of an answer of /dependencies. `states` are the resources of /v1/status. */
export function dependencyView(id, { resources, edges }, states, pages) {
  const parents = new Map(resources.map((resource) => [resource.id, resource.parent]));
  const outermost = (each) => (parents.get(each) ? outermost(parents.get(each)) : each);
  if (!edges.length) return empty("No dependencies", `No colocation or order constraint ties ${id} to another resource.`);
  const arrows = arrowsOf(edges, outermost);
  const reached = byDistance(outermost(id), arrows);
  const shown = new Set(reached.slice(0, MAX_BOXES));
  const stateById = new Map(states.map((state) => [state.id, state]));
  const boxes = [...shown].map((top) => {
    const members = resources.filter((each) => each.id !== top && each.kind === "primitive" && outermost(each.id) === top);
    const height = HEAD_HEIGHT + Math.min(members.length, MAX_MEMBERS + 1) * MEMBER_HEIGHT;
    return { id: top, kind: resources.find((each) => each.id === top)?.kind ?? "", members, width: BOX_WIDTH, height };
  });
  const layout = layOut(boxes, arrows.filter((arrow) => shown.has(arrow.from) && shown.has(arrow.to)));
  const cut = reached.length > shown.size ? ` The nearest ${shown.size} of ${reached.length} resources are drawn.` : "";
  return [
    h("div", { class: "scroll graph", role: "region", "aria-label": `Drawing of the dependencies of ${id}`, tabindex: 0 },
      drawing(layout, id, stateById)),
    h("p", { class: "muted" }, `An arrow points to what a resource depends on; a dashed one is only a preference.${cut}`),
    h("details", null,
      h("summary", null, `As text (${count(edges.length, "relation")})`),
      bullets(pages.slice(edges).map(sentence)), pages.controls()),
  ];
}

/** Scroll a drawing that is larger than its frame to the resource's own box. */
export function centreDrawing(container) {
  const frame = container.querySelector(".graph");
  if (!frame) return;
  const [outer, box] = [frame, frame.querySelector(".current")].map((each) => each.getBoundingClientRect());
  frame.scrollBy(box.x - outer.x + (box.width - outer.width) / 2, box.y - outer.y + (box.height - outer.height) / 2);
}

function isMandatory({ kind, score }) {
  return kind === "group" || score === null || /INFINITY|Mandatory/i.test(score);
}

function verb(edge) {
  const isApart = String(edge.score).startsWith("-");
  if (edge.kind === "group") return "follows";
  if (edge.kind === "order") return isMandatory(edge) ? "starts after" : "prefers to start after";
  if (isMandatory(edge)) return isApart ? "never runs with" : "runs with";
  return isApart ? "avoids" : "prefers to run with";
}

function sentence(edge) {
  const source = edge.kind === "group" ? "in their group" : `${edge.constraint}${edge.score ? `, ${edge.score}` : ""}`;
  return [resourceLink(edge.from), ` ${verb(edge)} `, resourceLink(edge.to), h("span", { class: "muted" }, ` (${source})`)];
}

/** Return one arrow for each pair of boxes, labelled with all of its constraints. */
function arrowsOf(edges, outermost) {
  const pairs = new Map();
  for (const edge of edges) {
    const [from, to] = [outermost(edge.from), outermost(edge.to)];
    if (from === to) continue;
    const key = JSON.stringify([from, to]);
    if (!pairs.has(key)) pairs.set(key, { from, to, texts: new Set(), isMandatory: false });
    const words = [edge.from !== from && clip(edge.from, 14), verb(edge), edge.to !== to && clip(edge.to, 14)];
    pairs.get(key).texts.add(words.filter(Boolean).join(" "));
    pairs.get(key).isMandatory ||= isMandatory(edge);
  }
  return [...pairs.values()].map((arrow) => {
    const lines = [...arrow.texts];
    if (lines.length > MAX_LABEL_LINES) lines.splice(MAX_LABEL_LINES - 1, Infinity, `${lines.length - MAX_LABEL_LINES + 1} more`);
    const width = 20 + CHARACTER_WIDTH * Math.max(...lines.map((line) => line.length));
    return { ...arrow, lines, width, height: 8 + LINE_HEIGHT * lines.length };
  });
}

/** Return the boxes that are connected to `start`, the nearest first. */
function byDistance(start, arrows) {
  const reached = new Set([start]);
  for (const id of reached) {
    for (const { from, to } of arrows) if (from === id || to === id) reached.add(from).add(to);
  }
  return [...reached];
}

function drawing({ width, height, boxes, edges }, current, stateById) {
  return svg("svg", { width, height, viewBox: `0 0 ${width} ${height}`, style: { "--width": `${width}px` } },
    svg("defs", null,
      svg("marker", { id: "arrowhead", viewBox: "0 0 8 8", refX: 8, refY: 4, markerWidth: 6, markerHeight: 6, orient: "auto" },
        svg("path", { d: "M0 0L8 4L0 8z" }))),
    edges.map(arrowShape), boxes.map((box) => boxShape(box, current, stateById)));
}

function arrowShape({ points, label, lines, width, height, isMandatory: isSolid }) {
  const curves = points.slice(1).map(({ x, y }, index) => {
    const middle = (points[index].y + y) / 2;
    return `C${points[index].x} ${middle} ${x} ${middle} ${x} ${y}`;
  });
  const top = label.y - height / 2;
  return svg("g", { class: `arrow ${isSolid ? "" : "optional"}`, "aria-hidden": "true" },
    svg("path", { d: `M${points[0].x} ${points[0].y}${curves.join("")}`, "marker-end": "url(#arrowhead)" }),
    svg("rect", { x: label.x - width / 2, y: top, width, height, rx: 12 }),
    lines.map((line, index) => svg("text", { x: label.x, y: top + LINE_HEIGHT * (index + 1) }, line)));
}

function boxShape({ id, kind, members, x, y, width, height }, current, stateById) {
  const own = stateById.get(id);
  const where = own?.nodes.length ? ` on ${someNames(own.nodes, 1)}` : "";
  const link = (target, top, rowHeight, ...texts) =>
    svg("a", { href: url`#/resources/${target}`, "aria-current": target === current ? "page" : null },
      svg("title", null, target), svg("rect", { x: 3, y: top + 3, width: width - 6, height: rowHeight - 6, rx: 6 }), texts);
  const stateText = (state, attributes, suffix = "") =>
    svg("text", { class: `state ${lookOf(overallState(state)).tone}`, ...attributes }, clip(overallState(state) + suffix, 25));
  const rows = members.slice(0, MAX_MEMBERS).map((member, index) => {
    const top = HEAD_HEIGHT + index * MEMBER_HEIGHT;
    const state = stateById.get(member.id);
    return link(member.id, top - 2, MEMBER_HEIGHT + 2,
      svg("text", { x: 12, y: top + 16 }, clip(member.id, 14)),
      state && stateText(state, { x: width - 12, y: top + 16, "text-anchor": "end" }));
  });
  const isCurrent = id === current || members.some((member) => member.id === current);
  return svg("g", { class: `box ${isCurrent ? "current" : ""}`, transform: `translate(${x - width / 2} ${y - height / 2})` },
    svg("rect", { width, height, rx: 9 }),
    link(id, 0, HEAD_HEIGHT,
      svg("text", { class: "name", x: 12, y: 21 }, clip(id, 19)),
      own ? stateText(own, { x: 12, y: 37 }, where) : svg("text", { class: "state", x: 12, y: 37 }, kind)),
    rows,
    members.length > MAX_MEMBERS
      && svg("text", { class: "state", x: 12, y: height - 10 }, `and ${members.length - MAX_MEMBERS} more`));
}
