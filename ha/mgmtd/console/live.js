// SPDX-License-Identifier: GPL-2.0-or-later
// Keep the store current from /v1/events, and reconnect when the stream ends or falls silent.

import { ApiError, get } from "./api.js";
import { publish, store } from "./store.js";

/** mgmtd sends a keepalive every 2 s. A frozen server keeps the connection open, so only silence shows it. */
const SILENCE_TIMEOUT_MS = 5000;
const FIRST_RETRY_MS = 500;
const LAST_RETRY_MS = 4000;

function setConnection(state, cause = "") {
  if (state !== store.connection.state || cause !== store.connection.cause) publish("connection", { state, cause });
}

const HANDLERS = {
  status(data) {
    setConnection("live");
    publish("status", JSON.parse(data));
  },
  links: (data) => publish("links", JSON.parse(data)),
  unavailable: (data) => setConnection("stale", JSON.parse(data).cause),
  keepalive() {},
};

/** Read one stream until it fails, the tab is hidden or `signal` aborts. Resolve to true if it delivered an event. */
function readStream(signal) {
  return new Promise((resolve) => {
    const source = new EventSource("/v1/events");
    let hasDelivered = false;
    let silence = setTimeout(end, SILENCE_TIMEOUT_MS);

    function end() {
      clearTimeout(silence);
      source.close();
      signal.removeEventListener("abort", end);
      document.removeEventListener("visibilitychange", end);
      resolve(hasDelivered);
    }

    for (const [name, handle] of Object.entries(HANDLERS)) {
      source.addEventListener(name, (event) => {
        hasDelivered = true;
        clearTimeout(silence);
        silence = setTimeout(end, SILENCE_TIMEOUT_MS);
        handle(event.data);
        if (store.connection.state === "live") store.confirmedAt = Date.now();
      });
    }
    source.addEventListener("error", end);
    signal.addEventListener("abort", end);
    document.addEventListener("visibilitychange", end);
  });
}

/** EventSource hides why it failed. A plain request shows whether the session has ended, which logs the user out. */
async function checkSession(signal) {
  try {
    await get("/v1/session", { signal: AbortSignal.timeout(SILENCE_TIMEOUT_MS) });
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    if (error.status && !signal.aborted) setConnection("lost", error.message);
  }
}

/**
 * Follow the cluster until `signal` aborts.
 *
 * A hidden tab has no stream: a browser opens only six connections to a server, so six tabs would block every request.
 */
export async function follow(signal) {
  Object.assign(store, { status: null, links: null, confirmedAt: null });
  setConnection("connecting");
  let retryMs = FIRST_RETRY_MS;
  while (!signal.aborted) {
    if (document.hidden) {
      setConnection("connecting");
      await new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true }));
      continue;
    }
    const hasDelivered = await readStream(signal);
    if (signal.aborted || document.hidden) continue;
    if (store.connection.state !== "lost") setConnection("lost");
    retryMs = hasDelivered ? FIRST_RETRY_MS : Math.min(2 * retryMs, LAST_RETRY_MS);
    await checkSession(signal);
    await new Promise((resolve) => setTimeout(resolve, retryMs));
  }
}
