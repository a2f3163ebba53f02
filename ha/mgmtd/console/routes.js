// SPDX-License-Identifier: GPL-2.0-or-later
// The views by address. A view's module exports mount(container, {params, signal}); `signal` aborts when the user leaves.

import * as cluster from "./cluster/view.js";
import { FORM_ROUTES } from "./forms/routes.js";
import * as config from "./views/config.js";
import * as fencing from "./views/fencing.js";
import * as history from "./views/history.js";
import * as incidents from "./views/incidents.js";
import * as log from "./views/log.js";
import * as node from "./views/node.js";
import * as rehearsal from "./views/rehearsal.js";
import * as resource from "./views/resource.js";

export const ROUTES = [
  ...FORM_ROUTES,
  { pattern: /^\/?$/, title: "Cluster", tab: "#/", view: cluster },
  { pattern: /^\/resources\/(.+)$/, title: "Resource", under: "#/", view: resource },
  { pattern: /^\/nodes\/(.+)$/, title: "Node", under: "#/", view: node },
  { pattern: /^\/incidents(?:\/([^/]+))?$/, title: "Incidents", tab: "#/incidents", view: incidents },
  { pattern: /^\/log(?:\?.*)?$/, title: "Log", tab: "#/log", view: log },
  { pattern: /^\/rehearsal$/, title: "Rehearsal", tab: "#/rehearsal", view: rehearsal },
  { pattern: /^\/fencing$/, title: "Fencing", tab: "#/fencing", view: fencing },
  { pattern: /^\/config$/, title: "Configuration", short: "Config", tab: "#/config", view: config },
  { pattern: /^\/config\/history$/, title: "History", under: "#/config", view: history },
];

/** Return {route, params} for a fragment such as "#/resources/web", or null if no view has that address. */
export function resolve(hash) {
  for (const route of ROUTES) {
    const match = route.pattern.exec(hash.slice(1));
    if (!match) continue;
    try {
      return { route, params: match.slice(1).filter(Boolean).map(decodeURIComponent) };
    } catch (error) {
      if (!(error instanceof URIError)) throw error;
    }
  }
  return null;
}
