// SPDX-License-Identifier: GPL-2.0-or-later
// Line icons on a 16 by 16 grid. They are decoration: a word always stands beside them.

import { svg } from "./dom.js";

const CIRCLE = "M8 1.75a6.25 6.25 0 1 0 0 12.5a6.25 6.25 0 0 0 0-12.5z";
const PATHS = {
  ok: `${CIRCLE}M5.3 8.2l1.9 1.9 3.5-4`,
  warning: "M8 2l6.5 11.5h-13zM8 6.5v3M8 11.5v.1",
  error: "M5.4 1.75h5.2l3.65 3.65v5.2l-3.65 3.65H5.4L1.75 10.6V5.4zM6 6l4 4M10 6l-4 4",
  info: `${CIRCLE}M8 7.5V11M8 5v.1`,
  neutral: `${CIRCLE}M5.5 8h5`,
  unknown: `${CIRCLE}M6.2 6.3a1.8 1.8 0 1 1 2.6 1.6c-.5.3-.8.6-.8 1.2M8 11.3v.1`,
  clock: `${CIRCLE}M8 4.5V8l2.3 1.5`,
  pause: `${CIRCLE}M6.5 6v4M9.5 6v4`,
  star: "M8 1.8l1.9 4 4.3.6-3.1 3 .7 4.3L8 11.7l-3.8 2 .7-4.3-3.1-3 4.3-.6z",
  node: "M2 2.5h12v4.5H2zM2 9h12v4.5H2zM4.5 4.75h.1M4.5 11.25h.1",
  group: "M8 2l6 3-6 3-6-3zM2 8l6 3 6-3M2 11l6 3 6-3",
  power: "M8 1.75V8M4.5 3.8a5.5 5.5 0 1 0 7 0",
  freeze: "M8 1.5v13M2.4 4.75l11.2 6.5M2.4 11.25l11.2-6.5M6.3 2.5L8 4l1.7-1.5M6.3 13.5L8 12l1.7 1.5",
  split: "M1.5 8H5M11 8h3.5M9.5 3l-3 10",
  arrow: "M2.5 8h11M9.5 4l4 4-4 4",
  add: "M8 3.5v9M3.5 8h9",
  delete: "M3.5 8h9",
  change: "M3 9c2-4 3.5-2.5 5-1s3 3 5-1",
  more: "M3 8h.1M8 8h.1M13 8h.1",
};

export function icon(name) {
  const shape = svg("path", { d: PATHS[name] });
  return svg("svg", { class: `icon icon-${name}`, viewBox: "0 0 16 16", "aria-hidden": "true" }, shape);
}
