// SPDX-License-Identifier: GPL-2.0-or-later
// Keep a part of a page loaded from a route, with its loading and error states.

import { get } from "../api.js";
import { button, errorNotice, loading } from "../components.js";
import { h, patch } from "../dom.js";
import { subscribe } from "../store.js";

const MIN_PAUSE_MS = 1000;
/** These routes are expensive, so a page waits this many times as long as its last request took. */
const PAUSE_FACTOR = 3;

/**
 * Show `render(data)` of `path` in `region`, and load it again when the cluster's status changes.
 *
 * With `everyMs`, a visible page also loads it at that interval. While `isLive()` is false, only `reload` loads it again.
 * `path` may be a function that returns it.
 *
 * If a request fails, the older data stays below the error. Returns {reload, redraw}; `redraw` makes no request.
 */
export function keepLoaded(region, path, { render, what, signal, everyMs, isLive = () => true }) {
  let data = null;
  let failure = null;
  let isBusy = false;
  let isOutdated = false;
  let pause = null;

  function redraw() {
    const title = data ? `Cannot refresh ${what}; what follows may be out of date` : `Cannot load ${what}`;
    patch(region,
      failure && h("div", { class: "stack", "data-key": "failure" },
        errorNotice(failure, title), h("div", null, button("Try again", reload))),
      data ? render(data) : !failure && loading(`Loading ${what}…`));
  }

  async function reload() {
    isOutdated = isBusy;
    if (isBusy || signal.aborted) return;
    isBusy = true;
    clearTimeout(pause);
    const began = performance.now();
    try {
      data = await get(typeof path === "function" ? path() : path, { signal });
      failure = null;
    } catch (error) {
      if (signal.aborted) return;
      failure = error;
      if (error.status === 404) data = null;
    }
    isBusy = false;
    pause = setTimeout(() => {
      pause = null;
      if (isOutdated) reload();
    }, Math.max(MIN_PAUSE_MS, PAUSE_FACTOR * (performance.now() - began)));
    redraw();
  }

  function reloadSoon() {
    if (!isLive()) return;
    if (pause === null) reload();
    else isOutdated = true;
  }

  subscribe("status", reloadSoon, signal);
  if (everyMs && !signal.aborted) {
    const timer = setInterval(() => document.hidden || reloadSoon(), everyMs);
    signal.addEventListener("abort", () => clearInterval(timer));
  }
  if (!isBusy) reload();
  redraw();
  return { reload, redraw };
}
