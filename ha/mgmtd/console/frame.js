// SPDX-License-Identifier: GPL-2.0-or-later
// What surrounds every view: navigation, the user, and the state of the connection.

import { badge, button, empty, errorNotice, openDialog, pageHeader } from "./components.js";
import { fill, h, patch } from "./dom.js";
import { duration } from "./format.js";
import { icon } from "./icons.js";
import { resolve, ROUTES } from "./routes.js";
import { store, subscribe } from "./store.js";

const CONNECTION_BADGES = {
  connecting: ["neutral", "Connecting", "clock"],
  live: ["ok", "Live"],
  stale: ["warning", "Stale"],
  lost: ["error", "Offline"],
};
const OUTAGES = {
  stale: "The cluster's state is not available.",
  lost: "Connection lost.",
};

function connectionBadge(signal) {
  const element = h("span", { class: "row" });
  subscribe("connection", ({ state }) => fill(element, badge(...CONNECTION_BADGES[state])), signal);
  return element;
}

function ageText() {
  if (store.confirmedAt === null) return "No data yet. Retrying…";
  const seconds = Math.max(1, Math.round((Date.now() - store.confirmedAt) / 1000));
  return `This page shows data from ${duration(seconds * 1000)} ago. Retrying…`;
}

/** The age stands outside the alert, so that screen readers do not repeat it every second. */
function outageBanner(signal) {
  const alert = h("span", { role: "alert" });
  const age = h("span");
  const banner = h("div", { class: "outage", hidden: true }, icon("warning"), h("p", null, alert, " ", age));
  subscribe("connection", ({ state, cause }) => {
    banner.hidden = !OUTAGES[state];
    fill(alert, OUTAGES[state] && [h("strong", null, OUTAGES[state]), cause && ` ${cause.replace(/\.?$/, ".")}`]);
    patch(age, ageText());
  }, signal);
  const timer = setInterval(() => banner.hidden || patch(age, ageText()), 1000);
  signal.addEventListener("abort", () => clearInterval(timer));
  return banner;
}

function logOutButton(logOut) {
  return button("Log out", () => logOut().catch((error) => {
    if (!store.session) return;
    const { dialog, body, footer } = openDialog("Log out");
    fill(body, errorNotice(error, "You are still logged in"));
    fill(footer, button("Close", () => dialog.close()));
  }), { kind: "quiet small" });
}

/** A phone shows only `short`, the beginning of the title. */
function tabOf({ tab, title, short = title }) {
  return h("a", { href: tab, "aria-label": short !== title && title }, short, h("span", null, title.slice(short.length)));
}

async function showView(main, tabs, signal) {
  const { route, params } = resolve(location.hash) ?? {};
  const container = h("div", { class: "stack" });
  fill(main, container);
  for (const tab of tabs) tab.ariaCurrent = tab.getAttribute("href") === (route?.tab ?? route?.under) ? "page" : null;
  document.title = [...(params ?? []), route?.title ?? "Not found", "Cluster console"].join(" · ");
  if (!route) {
    fill(container, pageHeader("Not found"), empty("The console has no page at this address."));
    return;
  }
  try {
    await route.view.mount(container, { params, signal });
  } catch (error) {
    if (!signal.aborted) container.append(errorNotice(error, "This page cannot be shown"));
  }
}

/** Show the frame and the view that the address names, until `signal` aborts. */
export function showFrame(container, logOut, signal) {
  const main = h("main", { tabindex: -1 });
  const tabs = ROUTES.filter((route) => route.tab).map(tabOf);
  const clusterName = h("span", null, "Cluster console");
  const { name, role } = store.session;
  fill(container,
    button("Skip to content", () => main.focus(), { kind: "skip" }),
    h("header", { class: "top" },
      h("div", { class: "top-bar" },
        h("div", { class: "brand" }, h("img", { src: "/console/icon.svg", alt: "", width: 26, height: 26 }), clusterName),
        h("nav", { "aria-label": "Views" }, tabs),
        h("div", { class: "account" },
          connectionBadge(signal), h("span", { class: "user muted" }, `${name} · ${role}`), logOutButton(logOut))),
      outageBanner(signal)),
    main);
  subscribe("status", (status) => patch(clusterName, status.cluster), signal);
  subscribe("connection", ({ state }) => main.classList.toggle("outdated", state in OUTAGES), signal);

  let view = new AbortController();
  showView(main, tabs, AbortSignal.any([signal, view.signal]));
  addEventListener("hashchange", () => {
    view.abort();
    view = new AbortController();
    for (const dialog of document.querySelectorAll("dialog")) dialog.close();
    showView(main, tabs, AbortSignal.any([signal, view.signal]));
    main.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, { signal });
}
