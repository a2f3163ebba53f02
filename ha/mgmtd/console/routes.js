// SPDX-License-Identifier: GPL-2.0-or-later
// The views by address. A view's module exports mount(container, {params, signal}); `signal` aborts when the user leaves.

export const ROUTES = [
  { pattern: /^\/?$/, title: "Cluster", tab: "#/", load: () => import("./cluster/view.js") },
  { pattern: /^\/resources\/(.+)$/, title: "Resource", under: "#/", load: () => import("./views/resource.js") },
  { pattern: /^\/incidents(?:\/([^/]+))?$/, title: "Incidents", tab: "#/incidents", load: () => import("./views/incidents.js") },
  { pattern: /^\/rehearsal$/, title: "Rehearsal", tab: "#/rehearsal", load: () => import("./views/rehearsal.js") },
  { pattern: /^\/fencing$/, title: "Fencing", tab: "#/fencing", load: () => import("./views/fencing.js") },
  { pattern: /^\/config$/, title: "Configuration", tab: "#/config", load: () => import("./views/config.js") },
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
