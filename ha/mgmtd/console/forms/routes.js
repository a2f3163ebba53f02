// SPDX-License-Identifier: GPL-2.0-or-later
// The addresses of the forms.

import * as constraints from "./constraints.js";
import { mountEdit, mountNew, mountOptions } from "./page.js";

export const FORM_ROUTES = [
  { pattern: /^\/constraints$/, title: "Constraints", under: "#/", view: constraints },
  { pattern: /^\/new\/(device)$/, title: "New", under: "#/fencing", view: { mount: mountNew } },
  { pattern: /^\/new\/(alert)$/, title: "New", under: "#/config", view: { mount: mountNew } },
  { pattern: /^\/new\/(resource|location|colocation|order)(?:\/(.+))?$/, title: "New", under: "#/", view: { mount: mountNew } },
  { pattern: /^\/edit\/(resources|constraints)\/(.+)$/, title: "Edit", under: "#/", view: { mount: mountEdit } },
  { pattern: /^\/options$/, title: "Cluster options", under: "#/config", view: { mount: mountOptions } },
];
