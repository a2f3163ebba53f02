// SPDX-License-Identifier: GPL-2.0-or-later
// Requests to mgmtd. Every failure is an ApiError whose message can be shown to the user.

const READ_TIMEOUT_MS = 60_000;

export class ApiError extends Error {
  /** `status` is the HTTP status, or 0 if no answer came. `answer` is the error's JSON. */
  constructor(status, answer) {
    super(answer.cause);
    this.status = status;
    this.code = answer.error;
    this.answer = answer;
  }
}

/** Emits "unauthorized" when mgmtd rejects the session. */
export const apiEvents = new EventTarget();

let csrfToken = "";

export function useCsrfToken(token) {
  csrfToken = token;
}

/** Template tag that encodes each value as one path segment: url`/v1/resources/${id}/explain`. */
export function url(texts, ...values) {
  return String.raw({ raw: texts }, ...values.map(encodeURIComponent));
}

/** Send a request with a `json` or `yaml` body. Return {data, etag}; `data` is parsed if it is JSON, or else text. */
export async function request(method, path, { json, yaml, ifMatch, signal } = {}) {
  const headers = {};
  if (method !== "GET" && csrfToken) headers["X-CSRF-Token"] = csrfToken;
  if (ifMatch) headers["If-Match"] = ifMatch;
  if (json !== undefined) headers["Content-Type"] = "application/json";
  if (yaml !== undefined) headers["Content-Type"] = "application/yaml";
  const body = json === undefined ? yaml : JSON.stringify(json);
  const signals = [signal, method === "GET" && AbortSignal.timeout(READ_TIMEOUT_MS)].filter(Boolean);
  let response, data;
  try {
    response = await fetch(path, { method, headers, body, cache: "no-store", signal: AbortSignal.any(signals) });
    const text = await response.text();
    data = text && response.headers.get("Content-Type")?.includes("json") ? JSON.parse(text) : text;
  } catch (error) {
    if (error.name === "AbortError") throw error;
    throw new ApiError(0, { error: "no-answer", cause: `The server did not answer (${error.message}).` });
  }
  if (response.ok) return { data, etag: response.headers.get("ETag") };
  if (response.status === 401) apiEvents.dispatchEvent(new Event("unauthorized"));
  const unexplained = { error: "http", cause: `The server answered with status ${response.status}.` };
  throw new ApiError(response.status, data?.cause ? data : unexplained);
}

/** Return the data of a GET request. */
export async function get(path, options) {
  return (await request("GET", path, options)).data;
}
