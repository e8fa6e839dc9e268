// What the lists of topics, groups, partitions and transactions share. The address has their search, order and page.

import { h } from "./dom.js";
import { count } from "./format.js";
import { callout, field, finder, pageSize, tabs } from "./parts.js";
import { go, here, parameter } from "./routes.js";
import { nodeName } from "./state.js";

// matchesSearch says whether each word of the search is in one of the texts, in any case.
export function matchesSearch(...texts) {
  const lower = texts.map((text) => text.toLowerCase());
  return parameter("find").toLowerCase().split(/\s+/).every((word) => lower.some((text) => text.includes(word)));
}

// sortOf returns the key of the order that the address asks for, or else the first one.
export const sortOf = (orders) => (Object.hasOwn(orders, parameter("sort")) ? parameter("sort") : Object.keys(orders)[0]);

// listControls has the search and the choice among the orders, which are names by their keys.
export function listControls(orders = {}, label = "Name contains") {
  const find = (form) => go(here({ find: form.get("find").trim(), skip: "" }));
  const choice = ([key, name]) => [here({ sort: key, skip: "" }), name, key === sortOf(orders)];
  const choices = Object.entries(orders).map(choice);
  return h(
    "div",
    { class: "toolbar", "data-key": "controls" },
    finder(find, field(label, "find", parameter("find"), { type: "search", maxlength: 256 })),
    choices.length > 0 && h("div", { class: "order" }, h("small", {}, "Sort by"), tabs("Sort by", choices, "choices")),
  );
}

// listSection takes the focus when one of its rows disappears with it.
export const listSection = (name, ...content) =>
  h("section", { class: "list", "data-key": name, tabindex: -1, "aria-label": name }, content);

// skipped returns how many rows come before the present page.
export const skipped = (name = "skip") => (/^\d{1,9}$/.test(parameter(name)) ? Number(parameter(name)) : 0);

export const pageOf = (rows, name) => rows.slice(skipped(name), skipped(name) + pageSize);

// skipPager says which rows are shown, and links to the pages before and after.
export function skipPager(total, name = "skip") {
  const first = skipped(name);
  if (!first && total <= pageSize) return null;
  const step = (text, skip) => h("a", { href: here({ [name]: skip || "" }), "data-key": text }, text);
  const range = `${count(first + 1)} to ${count(Math.min(first + pageSize, total))} of ${count(total)}`;
  return h(
    "p",
    { class: "pager" },
    first < total && h("span", { class: "quiet", "data-key": "range" }, range),
    first > 0 && step("Previous page", Math.max(0, Math.min(first, total) - pageSize)),
    first + pageSize < total && step("Next page", first + pageSize),
  );
}

// lagText never shows a lag as exact while it is unknown in some partition.
export function lagText({ lag, unknown, problem }) {
  if (problem || (unknown && !lag)) return "unknown";
  return `${unknown ? "at least " : ""}${count(lag)}`;
}

export const unansweredNote = ({ unanswered }) =>
  unanswered && callout("degraded", `These figures leave out ${unanswered.map(nodeName).join(", ")}, which didn't answer.`);
