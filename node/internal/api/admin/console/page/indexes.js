// Finding the keys of a kind through one of its indexes.

import { kindPath } from "./api.js";
import { h } from "./dom.js";
import { count, plural } from "./format.js";
import { listed } from "./keys.js";
import { callout, dotted, empty, field, finder, link, pager, pageSize, shown, table, tabs } from "./parts.js";
import { readData, readPath } from "./reads.js";
import { go, here, kindUrl, parameter } from "./routes.js";
import { keyLink, readShape } from "./shapes.js";
import { state } from "./state.js";

const progressInterval = 5_000;
const bounds = { starts_with: "begins with", at_least: "at least", at_most: "at most" };

// queryForm has a field for each value that must be equal, and several for the value after those.
function queryForm(equal) {
  const find = (form) => go(here({ equal: form.getAll("equal"), ...Object.fromEntries([...Object.keys(bounds), "descending"].map((name) => [name, form.get(name)])), after: "" }));
  return finder(
    find,
    [...equal, ""].map((value, i) => field(`Value ${i + 1} is`, "equal", value)),
    Object.entries(bounds).map(([name, label]) => field(`or ${label}`, name, parameter(name))),
    h("label", { class: "check", "data-key": "descending" }, h("input", { type: "checkbox", name: "descending", value: "true", checked: parameter("descending") !== "" }), "Descending"),
  );
}

function entryList(kind, index) {
  const equal = state.route.query.getAll("equal");
  const query = { equal, ...Object.fromEntries(Object.keys(bounds).map((name) => [name, parameter(name)])) };
  const page = readData(kindPath(kind, ["indexes", index, "entries"], { ...query, descending: parameter("descending"), after: parameter("after"), limit: pageSize }));
  const narrowed = Object.values(query).some((values) => values.length > 0); // a count reads all that it counts
  const total = narrowed ? readPath(kindPath(kind, ["indexes", index, "count"], query)).answer?.count : undefined;
  const value = (values, i) => (i < equal.length ? values[i] : link(kindUrl(kind, { view: "index", index, equal: values.slice(0, i + 1) }), values[i]));
  return listed(page, queryForm(equal), ({ entries, next }) => {
    const columns = Array.from({ length: Math.max(0, ...entries.map(({ values }) => values.length)) }, (_, i) => `Value ${i + 1}`);
    const row = ({ key, values }) => [JSON.stringify([key, values]), [keyLink(kind, key), ...values.map((_, i) => value(values, i))]];
    return [
      h("p", { class: "quiet found" }, total !== undefined && `${count(total)} ${total === 1 ? "entry" : "entries"}. `, "Write a text in double quotes if it looks like a number or a time."),
      entries.length ? table(["Key", ...columns], entries.map(row)) : empty("No key has such values."),
      pager(next),
    ];
  });
}

function duplicateList(kind, index) {
  const row = ({ key, value, owner, problem }) => [key, [keyLink(kind, key), value, owner ? keyLink(kind, owner) : problem]];
  return shown(readData(kindPath(kind, ["uniques", index, "duplicates"], { after: parameter("after"), limit: pageSize })), ({ duplicates, more }) => [
    table(["Duplicate", "Value", "Owner"], duplicates.map(row)),
    pager(more && duplicates.at(-1)?.key),
  ]);
}

function ownerList(kind, { name, duplicates }) {
  const value = parameter("value");
  const form = finder((values) => go(here({ value: values.get("value") })), field("Unique value", "value", value));
  const owner = ({ key }) => (key ? table(["Key", "Value"], [[key, [keyLink(kind, key), value]]]) : empty("No key has this value."));
  return [h("div", { class: "toolbar" }, form), value && shown(readData(kindPath(kind, ["uniques", name, "owner"], { value })), owner), duplicates > 0 && duplicateList(kind, name)];
}

function condition(index) {
  const facts = [index.percent > 0 && index.percent < 100 && `${index.percent} % done`, index.failed_keys > 0 && `its function fails on ${plural(index.failed_keys, "key")}`, index.duplicates > 0 && plural(index.duplicates, "duplicate")];
  return index.state !== "ready" && callout("degraded", dotted([`Version ${index.version} of this index has the state "${index.state.replace("_", " ")}"`, ...facts]));
}

export function indexList(kind) {
  return shown(readShape(kind, progressInterval), ({ indexes, uniques }) => {
    const all = [...indexes, ...uniques];
    const names = [...new Set(all.map(({ name }) => name))];
    if (!names.length) return empty("This kind has no index. An app declares one with ", h("code", {}, "ringactor.Index"), ".");
    const current = all.find(({ name }) => name === parameter("index")) ?? all.find((index) => index.state !== "ready") ?? all[0];
    return [
      tabs("Indexes", names.map((index) => [kindUrl(kind, { view: "index", index }), index, index === current.name]), "choices"),
      h("div", {}, all.filter(({ name }) => name === current.name).map(condition)),
      h("div", { "data-key": current.name }, uniques.includes(current) ? ownerList(kind, current) : entryList(kind, current.name)),
    ];
  });
}
