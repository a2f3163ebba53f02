// SPDX-License-Identifier: GPL-2.0-or-later
// Build elements without parsing markup, so that users' text stays text.

const SVG = "http://www.w3.org/2000/svg";

function build(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (value === null || value === undefined || value === false) continue;
    if (name.startsWith("on")) element.addEventListener(name.slice(2), value);
    // The Content-Security-Policy forbids the style attribute, but allows single properties.
    else if (name === "style") for (const pair of Object.entries(value)) element.style.setProperty(...pair);
    else element.setAttribute(name, value === true ? "" : value);
  }
  for (const child of present(children)) element.append(child);
  return element;
}

function present(children) {
  return children.flat(Infinity).filter((child) => child !== null && child !== undefined && child !== false);
}

/** Return an HTML element. Children are nodes, text or arrays; null, undefined and false are skipped. */
export function h(tag, attributes, ...children) {
  return build(document.createElement(tag), attributes, children);
}

/** Return an SVG element, as `h` does. */
export function svg(tag, attributes, ...children) {
  return build(document.createElementNS(SVG, tag), attributes, children);
}

/** Replace the children of `parent`. */
export function fill(parent, ...children) {
  parent.replaceChildren(build(document.createDocumentFragment(), null, children));
}

/**
 * Make the children of `parent` look like `children`, keeping the existing elements, and so focus, selection and scrolling.
 *
 * Elements are matched by `data-key`, or else by their order. A kept element keeps its first listeners, so a listener
 * may only use values that its key determines. A kept <details> stays open or closed.
 */
export function patch(parent, ...children) {
  const wanted = present(children).map((child) => (child instanceof Node ? child : new Text(child)));
  const spare = new Map();
  for (const old of [...parent.childNodes].reverse()) {
    const key = keyOf(old);
    if (!spare.has(key)) spare.set(key, []);
    spare.get(key).push(old);
  }
  const result = wanted.map((fresh) => {
    const old = spare.get(keyOf(fresh))?.pop();
    return old ? update(old, fresh) : fresh;
  });
  for (const old of [...spare.values()].flat()) old.remove();
  let position = parent.firstChild;
  for (const child of result) {
    if (child === position) position = position.nextSibling;
    else parent.insertBefore(child, position);
  }
}

function keyOf(node) {
  return `${node.nodeName} ${node.dataset?.key ?? ""}`;
}

function update(old, fresh) {
  if (old.isEqualNode(fresh)) return old;
  if (old instanceof Text) {
    old.data = fresh.data;
    return old;
  }
  if (old instanceof HTMLDetailsElement) fresh.open = old.open;
  for (const name of old.getAttributeNames()) if (!fresh.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of fresh.attributes) {
    if (name === "style") old.style.cssText = fresh.style.cssText;
    else if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  patch(old, [...fresh.childNodes]);
  return old;
}

let lastId = 0;

/** Return an id that no other element has. Ids are never made from users' text. */
export function uniqueId() {
  lastId += 1;
  return `id-${lastId}`;
}

/** Have screen readers read `text`. */
export function announce(text) {
  document.getElementById("announcer").textContent = text;
}

/** If `element` had the focus and has left the page, focus the one that now has its `data-focus`, or else the view. */
export function recoverFocus(element) {
  if (!element || element.isConnected) return;
  const key = element.dataset.focus;
  const successor = key && document.querySelector(`[data-focus="${CSS.escape(key)}"]`);
  (successor || document.querySelector("main")).focus({ preventScroll: true });
}
