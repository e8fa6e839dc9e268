// The form that chooses records. Its values stand after the "#" of the address, which the browser never sends.

import { h } from "./dom.js";
import { field } from "./parts.js";
import { go, here } from "./routes.js";

export const names = ["start", "offset", "time", "partition", "contains", "within", "exact"];

const starts = [["", "Newest"], ["oldest", "Oldest"], ["offset", "An offset"], ["time", "A time"]];
const parts = [["", "Anywhere"], ["key", "Keys"], ["value", "Values"], ["headers", "Headers"], ["tombstones", "Tombstones"]];

// choicesOf returns the values of the form in the fragment of an address.
export function choicesOf(hash) {
  const query = new URLSearchParams(hash.includes("?") ? hash.slice(hash.indexOf("?") + 1) : "");
  return Object.fromEntries(names.map((name) => [name, query.get(name) ?? ""]));
}

const isWholeNumber = (text) => Number.isSafeInteger(Number(text)) && Number(text) >= 0;

// faultOf says what is wrong with some choices, or returns undefined.
export function faultOf({ start, offset, partition }) {
  if (start === "offset" && !isWholeNumber(offset)) return `the offset is “${offset}”, and must be a whole number`;
  if (!isWholeNumber(partition)) return `the partition is “${partition}”, and must be a whole number`;
}

// A pasted text often has a blank or an invisible character at its end. Only an exact search keeps those.
const trimmed = (text) => text.replace(/^[\s\u200b]+|[\s\u200b]+$/g, "") || text;

// queryOf turns choices into the body of a request.
export function queryOf({ start, offset, time, partition, contains, within, exact }) {
  const query = {};
  if (start === "offset") query.offset = Number(offset);
  else if (start === "time") query.time = time;
  else query.from = start || "newest";
  if (partition) query.partition = Number(partition);
  const tombstones = within === "tombstones";
  if (contains || tombstones) {
    query.search = { text: exact ? contains : trimmed(contains), in: tombstones ? "" : within, tombstones, exact: Boolean(exact), ignore_case: !exact };
  }
  return query;
}

// localTime returns a time as a field of the type datetime-local wants it.
function localTime(time) {
  const at = new Date(time);
  if (Number.isNaN(at.getTime())) return "";
  return new Date(at - at.getTimezoneOffset() * 60_000).toISOString().slice(0, 19);
}

function onsubmit({ target: form }) {
  const values = new FormData(form);
  const choices = Object.fromEntries(names.map((name) => [name, values.get(name) ?? ""]));
  choices.offset = choices.start === "offset" ? choices.offset || "0" : "";
  // The address has the time in UTC, so that it means the same to a colleague in another zone.
  choices.time = choices.start === "time" ? new Date(choices.time || Date.now()).toISOString() : "";
  if (JSON.stringify(choices) === JSON.stringify(choicesOf(location.hash))) {
    form.dispatchEvent(new Event("unchanged", { bubbles: true }));
  } else {
    go(here(choices));
  }
}

// No option has the attribute selected, or each new record would undo a choice that isn't submitted yet.
function choice(label, name, options, value) {
  const select = h("select", { name }, options.map(([key, text]) => h("option", { value: key }, text)));
  select.value = value;
  return h("label", { "data-key": `${name}=${value}` }, h("span", {}, label), h("span", { class: "select" }, select));
}

// choicesForm shows the choices of the present address. The style sheet hides the offset and the time until they apply.
export function choicesForm(partitions) {
  const now = choicesOf(location.hash);
  const exact = h("input", { type: "checkbox", name: "exact", value: "true", checked: Boolean(now.exact) });
  return h(
    "form",
    { class: "finder", role: "search", "aria-label": "Records", "data-key": "choices", onsubmit },
    choice("Begin at", "start", starts, now.start),
    field("Offset", "offset", now.offset, { type: "number", min: 0, placeholder: "0" }),
    field("Time", "time", localTime(now.time), { type: "datetime-local", step: 1 }),
    field("Partition", "partition", now.partition, { type: "number", min: 0, max: partitions && partitions - 1, placeholder: "All" }),
    field("Search for", "contains", now.contains, { type: "search" }),
    choice("In", "within", parts, now.within),
    h("label", { class: "check", "data-key": "exact", title: "The whole key or value, with its case" }, exact, "Exact"),
    h("button", { type: "submit", "data-key": "show" }, "Show"),
  );
}
