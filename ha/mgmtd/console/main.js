// SPDX-License-Identifier: GPL-2.0-or-later
// Start the console, and switch between the login page and the logged-in frame.

import { apiEvents, request, useCsrfToken } from "./api.js";
import { showFrame } from "./frame.js";
import { follow } from "./live.js";
import { showLogin } from "./login.js";
import { publish, store } from "./store.js";

const app = document.getElementById("app");
let visit = new AbortController();

function endVisit() {
  visit.abort();
  for (const dialog of document.querySelectorAll("dialog")) dialog.close();
}

function enter(session) {
  endVisit();
  visit = new AbortController();
  useCsrfToken(session.csrf);
  publish("session", session);
  follow(visit.signal);
  showFrame(app, logOut, visit.signal);
}

function leave(reason) {
  endVisit();
  useCsrfToken("");
  publish("session", null);
  showLogin(app, logIn, reason);
}

async function logIn(token) {
  enter((await request("POST", "/v1/session", { json: { token } })).data);
}

async function logOut() {
  await request("DELETE", "/v1/session");
  leave();
}

/** Return the token of a link, and remove it from the address bar and the tab's history. */
function takeLinkToken() {
  const token = new URLSearchParams(location.hash.slice(1)).get("token");
  if (token !== null) history.replaceState(null, "", "#/");
  return token;
}

async function start(token) {
  try {
    if (token) await logIn(token);
    else enter((await request("GET", "/v1/session")).data);
  } catch (error) {
    if (token) leave(`The link's token was not accepted: ${error.message}`);
    else leave(error.status === 401 ? "" : error.message);
  }
}

apiEvents.addEventListener("unauthorized", () => store.session && leave("Your session has ended. Log in again."));
addEventListener("hashchange", () => {
  const token = takeLinkToken();
  if (token) start(token);
});
start(takeLinkToken());
