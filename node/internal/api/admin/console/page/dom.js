// Elements without inline HTML: the page's Content-Security-Policy forbids it.

const svgNamespace = "http://www.w3.org/2000/svg";

// Characters that would reorder or hide the text around them, or that can't be seen, are shown as \uXXXX. Emoji and
// some scripts need the joiners, so those count only where they have nothing to join.
const controls = /(?![\n\t])[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}\u00ad\u200b\u2060\ufeff]|(?<![^\0-\x7f])[\u200c\u200d]/gu;
const escaped = (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`;
export const visible = (value) => (typeof value === "string" ? value.replace(controls, escaped) : value);
const shownAttributes = ["title", "aria-label"];
const handlers = ["onclick", "onchange", "onsubmit", "onclose"];

function build(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (handlers.includes(name)) element[name] = value;
    else if (value === true) element.setAttribute(name, "");
    else if (value !== false && value !== null && value !== undefined) element.setAttribute(name, shownAttributes.includes(name) ? visible(value) : value);
  }
  for (const child of children.flat(Infinity)) {
    if (child !== false && child !== null && child !== undefined) element.append(visible(child));
  }
  return element;
}

// h returns an HTML element. Attributes and children that are false, null or undefined are left out. Handlers are functions.
export const h = (name, attributes, ...children) => build(document.createElement(name), attributes, children);

// spelled shows a name so that it differs from all others. It marks the white space that a page would swallow, or show as
// an ordinary blank.
export const spelled = (name) =>
  name.split(/(^ +| +$| {2,}|[^\S ]+)/).map((part, i) => (i % 2 ? h("span", { class: "quiet" }, part.replace(/\s/g, (c) => (c === " " ? "␣" : escaped(c)))) : part));

// s returns an SVG element.
export const s = (name, attributes, ...children) => build(document.createElementNS(svgNamespace, name), attributes, children);

const keyOf = (node) => (node.nodeType === Node.ELEMENT_NODE ? node.dataset.key : undefined);
const similar = (a, b) => a.nodeName === b.nodeName && keyOf(a) === keyOf(b);

// The user changes these attributes.
const keptAttributes = { DETAILS: "open", DIALOG: "open" };

// patch changes an element until it equals another one. Elements that exist in both stay, with the focus and running transitions.
// Children with the attribute data-key are found by it, others by their position.
export function patch(element, wanted) {
  const kept = keptAttributes[element.nodeName];
  for (const name of handlers) element[name] = wanted[name];
  if (element.nodeName === "INPUT") patchInput(element, wanted);
  for (const { name } of [...element.attributes]) {
    if (!wanted.hasAttribute(name) && name !== kept) element.removeAttribute(name);
  }
  for (const { name, value } of wanted.attributes) {
    if (element.getAttribute(name) !== value && name !== kept) element.setAttribute(name, value);
  }
  if (!element.hasAttribute("data-mounted")) patchChildren(element, wanted); // see mount.js
  if (element.nodeName === "SELECT" && element !== document.activeElement) {
    const selected = element.querySelector("option[selected]");
    if (selected) element.value = selected.value;
  }
}

// patchInput keeps what the user has entered, unless the page wants another value than before.
function patchInput(element, wanted) {
  if (element.defaultValue !== wanted.defaultValue) element.value = wanted.defaultValue;
  if (element.defaultChecked !== wanted.defaultChecked) element.checked = wanted.defaultChecked;
}

function patchChildren(element, wanted) {
  const keyed = new Map();
  for (const child of element.childNodes) {
    if (keyOf(child) !== undefined) keyed.set(keyOf(child), child);
  }
  let next = element.firstChild;
  for (const child of [...wanted.childNodes]) {
    const key = keyOf(child);
    while (next && keyOf(next) !== undefined && key === undefined) next = next.nextSibling;
    const old = key === undefined ? next : keyed.get(key);
    if (!old || !similar(old, child)) {
      element.insertBefore(child, next);
      child.patched = true;
      continue;
    }
    if (old === next) next = next.nextSibling;
    else element.insertBefore(old, next);
    old.patched = true;
    if (old.nodeType === Node.ELEMENT_NODE) patch(old, child);
    else if (old.data !== child.data) old.data = child.data;
  }
  for (const child of [...element.childNodes]) {
    if (!child.patched) child.remove();
    delete child.patched;
  }
}
