// SPDX-License-Identifier: GPL-2.0-or-later
// The login page.

import { button, errorNotice, field, notice } from "./components.js";
import { fill, h } from "./dom.js";

/** Show the form. `logIn(token)` rejects with the error to show. `reason` is why the user must log in again. */
export function showLogin(container, logIn, reason) {
  const token = h("input", { type: "password", name: "token", required: true, autocomplete: "current-password" });
  const message = h("div", { hidden: !reason }, reason && h("div", { role: "alert" }, notice("warning", reason)));

  async function submit(event) {
    event.preventDefault();
    try {
      await logIn(token.value.trim());
    } catch (error) {
      message.hidden = false;
      fill(message, errorNotice(error, "Login failed"));
      token.select();
    }
  }

  document.title = "Log in · Cluster console";
  fill(container, h("main", { class: "login" },
    h("form", { class: "card stack", method: "post", onsubmit: submit },
      h("img", { src: "/console/icon.svg", alt: "", width: 40, height: 40 }),
      h("h1", null, "Cluster console"),
      message,
      field("Token", token),
      button("Log in", null, { kind: "primary", type: "submit" }),
      h("p", { class: "muted" }, "To create a token, run as root on any node:"),
      h("pre", { class: "lines" }, "ha web token create NAME --role admin"))));
  token.focus();
}
