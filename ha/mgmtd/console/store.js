// SPDX-License-Identifier: GPL-2.0-or-later
// What the page knows about the cluster and the user, and notification of changes.

const ROLES = ["viewer", "operator", "admin"];
const changes = new EventTarget();

export const store = {
  /** The answer of /v1/session, or null while logged out. */
  session: null,
  /** The latest /v1/status, or null before the first one. */
  status: null,
  /** The latest /v1/links, or null. */
  links: null,
  /** `state` is connecting, live, stale (mgmtd cannot read the cluster) or lost (mgmtd does not answer). */
  connection: { state: "connecting", cause: "" },
  /** When `status` was last known to be current, as Date.now(). */
  confirmedAt: null,
};

/** Set one field of the store and notify its subscribers. */
export function publish(field, value) {
  store[field] = value;
  changes.dispatchEvent(new Event(field));
}

/** Call `listener` with the field's value on each change until `signal` aborts, and now if there is a value. */
export function subscribe(field, listener, signal) {
  if (signal.aborted) return;
  const notify = () => store[field] !== null && listener(store[field]);
  changes.addEventListener(field, notify, { signal });
  notify();
}

/** Return true if the user has `role` or a higher one. */
export function may(role) {
  return ROLES.indexOf(store.session?.role) >= ROLES.indexOf(role);
}
