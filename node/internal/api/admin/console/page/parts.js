// Elements that several pages use.

import { h, s } from "./dom.js";
import { clock, count, moment, sentence } from "./format.js";
import { isFollowing, renew, setFollowing } from "./reads.js";
import { appUrl, here, parameter } from "./routes.js";
import { isCutOff, state } from "./state.js";

export const pageSize = 20;
const maxInline = 300; // characters of a value that are shown without a click

// symbols differ in shape, not only in color.
const symbols = {
  healthy: "M4 10.5 8.2 14.7 16 6",
  degraded: "M10 4.5V11.5M10 15.2V15.4",
  unavailable: "M5 5 15 15M15 5 5 15",
  open: "M10 4.5V10.5L14 13",
  neutral: "M5 10H15",
  arrival: "M4.5 10H15M10.5 5.5 15 10 10.5 14.5",
};

export const symbol = (level) => s("svg", { class: `symbol ${level}`, viewBox: "0 0 20 20", "aria-hidden": "true" }, s("path", { d: symbols[level] ?? symbols.degraded }));

export const chip = (id) => h("span", { class: `chip owner-${state.colors.get(id)}`, "aria-hidden": "true" }, id < 100 ? String(id) : "");

// The words of a command are not broken, because a flag that is cut in two is easily misread.
export const command = (text) => h("code", {}, text.split(" ").map((word, i) => [i > 0 && " ", h("span", { class: "word" }, word)]));
export const withCommands = (text) => text.split(/"(rivven-node [^"]*)"/).map((part, i) => (i % 2 ? command(part) : part));

export const link = (href, ...content) => h("a", { href }, content);
export const button = (text, onclick, attributes) => h("button", { type: "button", "data-key": text, onclick, ...attributes }, text);
export const time = (at) => h("time", { datetime: new Date(at).toISOString(), title: new Date(at).toISOString() }, moment(at));
export const fact = (name, value, detail) => h("div", {}, h("dt", {}, name), h("dd", {}, value, detail ? h("span", { class: "quiet" }, " ", detail) : null));
export const empty = (...content) => h("p", { class: "empty" }, content);

// none is empty for a list that comes from the metadata.
export const none = (what, ...content) => empty(isCutOff() ? `This node knows of no ${what}, but it can't reach a majority, so there may be some.` : content);

// dotted puts a dot between the parts that exist.
export const dotted = (parts) => parts.filter(Boolean).map((part, i) => [i > 0 && " · ", part]);

// callout is a remark that the user must not miss.
export const callout = (level, ...content) => h("div", { class: `callout ${level}` }, symbol(level), h("div", {}, content));

// section is a part of a page. It takes the focus when one of its elements disappears with it.
export const section = (name, ...content) => h("section", { class: name.toLowerCase(), "data-key": name, tabindex: -1, "aria-label": name }, h("h2", {}, name), content);

// title begins a page. Its trail has the links to the pages between the root, which may be null, and this one.
export function title({ root = link(appUrl(), "App"), trail = [], name, about, actions }) {
  const steps = [root, ...trail].filter(Boolean);
  return h(
    "div",
    { class: "title" },
    steps.length > 0 && h("nav", { class: "trail", "aria-label": "Breadcrumb" }, steps.map((step) => [step, h("span", { "aria-hidden": "true" }, "/")])),
    h("h1", { tabindex: -1 }, name),
    h("div", { class: "actions" }, actions),
    h("p", { class: "about" }, about),
  );
}

// tabs takes a list of the address, the content, and whether it is the present one.
export const tabs = (label, all, style = "tabs") => h("nav", { class: style, "aria-label": label }, all.map(([href, content, current]) => h("a", { href, "aria-current": current ? "true" : null }, content)));

// table takes columns that are a name, or a name and a class. A row is its key and its cells, of which the first one names it.
export function table(columns, rows, style = "") {
  const all = columns.map((column) => [column].flat());
  const cell = (content, i) => h(i ? "td" : "th", { ...(i ? { class: all[i][1] } : { scope: "row" }), "data-label": all[i][0] }, content);
  return h(
    "table",
    { class: `rows ${style}` },
    h("thead", {}, h("tr", {}, all.map(([name, style]) => h("th", { scope: "col", class: style }, name)))),
    h("tbody", {}, rows.map(([key, cells]) => h("tr", { "data-key": key }, cells.map(cell)))),
  );
}

// cards is a table whose rows become cards in a narrow window. With the style "numbered", their titles name the first column.
export const cards = (columns, rows, style = "") => table(columns, rows, `cards ${style}`);

// pager links to the first page and the next one, whose position is a parameter of the address.
export function pager(next, name = "after", [first, further] = ["First page", "Next page"]) {
  return h("p", { class: "pager" }, parameter(name) && h("a", { href: here({ [name]: "" }), "data-key": "first" }, first), next ? h("a", { href: here({ [name]: next }), class: "next", "data-key": "next" }, further) : null);
}

export const field = (label, name, value, attributes) => h("label", { "data-key": label }, h("span", {}, label), h("input", { name, value, autocomplete: "off", spellcheck: "false", ...attributes }));

// finder is a form that passes its values to find.
export function finder(find, ...fields) {
  const onsubmit = (event) => find(new FormData(event.target));
  return h("form", { class: "finder", role: "search", onsubmit }, fields, h("button", { type: "submit", "data-key": "find" }, "Find"));
}

export const notAllowed = () => h("p", { class: "empty", role: "alert" }, "This token may not read keys and states. An administrator makes one that may with ", command("rivven-node access create NAME --read-only --read-states"));

// shown returns what show makes of the answer of a read, or says why there is none.
export function shown({ answer, error }, show) {
  const fault = error && h("p", { class: answer ? "fault" : "empty fault", role: "alert" }, withCommands(sentence(error.message)), error.passing && " The page tries again by itself.");
  return h("div", { "aria-busy": answer || error ? null : "true" }, answer ? show(answer) : !error && empty("Reading…"), fault);
}

// freshness says when users' data was read, and lets the user read it again.
export function freshness({ at }) {
  return h(
    "div",
    { class: "freshness" },
    at && h("span", { class: "quiet" }, `Read at ${clock(at)}`),
    button("Refresh", renew),
    button("Follow", () => setFollowing(!isFollowing()), { "aria-pressed": String(isFollowing()), title: "Read it again every two seconds" }),
  );
}

// folded shows a text, or its length if it is long.
export const folded = (text) => (text.length <= maxInline ? h("pre", {}, text) : h("details", {}, h("summary", {}, `${count(text.length)} characters`), block(text)));

const block = (text) => h("pre", { tabindex: 0, role: "group", "aria-label": "Value" }, text);

// payload shows a state, an item or a message: on one line, or indented and whole.
export function payload({ value, base64 }, indented) {
  const json = value !== undefined && JSON.stringify(value, null, indented ? 2 : 0);
  const show = indented ? block : folded;
  return [json && (indented || json !== "{}") && show(json), base64 !== undefined && [h("p", { class: "quiet" }, "JSON can't show all of it. In base64 it is:"), show(base64)]];
}
