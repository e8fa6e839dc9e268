// The section with the cluster's keys, leases and locks. The list that is shown is read again with the status.

import { attempt, get } from "./api.js";
import { h } from "./dom.js";
import { command, sentence } from "./views.js";

const pageSize = 20;
const maxValue = 80; // characters that are shown without a click

const count = (n) => n.toLocaleString("en");
const seconds = (ms) => `${(ms / 1000).toLocaleString("en", { maximumFractionDigits: 1 })} s`;

function valueOf({ value, value_base64: base64 }) {
  if (base64 !== undefined) return h("span", { class: "quiet" }, `${count(atob(base64).length)} bytes that are no text`);
  if (!value) return null;
  if (value.length <= maxValue) return h("code", {}, value);
  return h("details", {}, h("summary", {}, `${count(value.length)} characters`), h("pre", { tabindex: 0 }, value));
}

const leaseButton = (id) => h("button", { type: "button", class: "key", "data-action": "lease", "data-id": id, "aria-label": `Lease ${id}` }, String(id));
const lockButton = (name) => h("button", { type: "button", class: "key", "data-action": "lock", "data-name": name, "aria-label": `Lock ${name}` }, name);
const holdersOf = (lock) => Math.min(lock.claim_count, lock.limit);

const views = {
  locks: {
    name: "Locks",
    path: "v1/locks",
    rows: (answer) => answer.locks,
    id: (lock) => lock.name,
    columns: ["Lock", "Holders", "Waiters"],
    cells: (lock) => [lockButton(lock.name), `${count(holdersOf(lock))} of ${count(lock.limit)}`, count(lock.claim_count - holdersOf(lock))],
    nothing: ["Nobody holds such a lock. To hold one, run ", "rivven-node lock NAME -- COMMAND"],
  },
  leases: {
    name: "Leases",
    path: "v1/leases",
    rows: (answer) => answer.leases,
    id: (lease) => lease.id,
    columns: ["Lease", "Name", "Time to live", "Keys"],
    cells: (lease) => [leaseButton(lease.id), lease.name, [seconds(lease.ttl_ms), lease.remaining_ms > 0 && h("span", { class: "fault" }, ", silent")], count(lease.key_count)],
    nothing: ["There are no leases. To grant one, run ", "rivven-node leases grant"],
  },
  keys: {
    name: "Keys",
    path: "v1/config",
    rows: (answer) => answer.entries,
    id: (entry) => entry.key,
    columns: ["Key", "Value", "Revision", "Lease"],
    cells: (entry) => [entry.key, valueOf(entry), String(entry.revision), entry.lease && leaseButton(entry.lease)],
    nothing: ["There are no such keys. To set one, run ", "rivven-node kv put KEY VALUE"],
  },
};

// Nothing is read until the user chooses a list, because each read wakes the metadata group.
export const newCoordination = () => ({ view: null, prefix: "", list: null, detail: null });

// An answer goes into the object that has its path, so one that comes late is not shown.
async function read(pane) {
  if (pane) pane.result = await attempt(() => get(pane.path));
}

// readCoordination renews what is shown.
export const readCoordination = ({ coordination: { list, detail } }) => Promise.all([read(list), read(detail)]);

function showList(shown, view, after = "") {
  const query = { after, limit: pageSize, ...(view !== "leases" && { prefix: shown.prefix }) };
  Object.assign(shown, { view, list: { path: `${views[view].path}?${new URLSearchParams(query)}` } });
  return read(shown.list);
}

// coordinationActions return promises, after which the page is drawn again.
export const coordinationActions = (state) => ({
  coordination: (button) => showList(state.coordination, button.dataset.list),
  "coordination-next": (button) => showList(state.coordination, state.coordination.view, button.dataset.after),
  "coordination-prefix"(form) {
    state.coordination.prefix = new FormData(form).get("prefix");
    return showList(state.coordination, state.coordination.view);
  },
  lease: ({ dataset: { id } }) => read((state.coordination.detail = { title: `Lease ${id}`, path: `v1/leases/${id}`, content: leaseDetail })),
  lock({ dataset: { name } }) {
    const dots = name === "." || name === ".."; // a browser removes them from a path
    const path = dots ? `v1/locks?limit=1&prefix=${name}` : `v1/locks/${encodeURIComponent(name)}`;
    const content = (answer) => lockDetail(dots ? answer.locks.find((lock) => lock.name === name) : answer);
    return read((state.coordination.detail = { title: `Lock ${name}`, path, content }));
  },
});

function table(columns, rows) {
  return h(
    "table",
    {},
    h("thead", {}, h("tr", {}, columns.map((name) => h("th", { scope: "col" }, name)))),
    h("tbody", {}, rows.map(([key, [first, ...rest]]) => h("tr", { "data-key": key }, h("th", { scope: "row" }, first), rest.map((cell) => h("td", {}, cell))))),
  );
}

const further = (n) => n > 0 && h("p", { class: "quiet" }, `And ${count(n)} more.`);

function lockDetail(lock) {
  if (!lock?.holders.length) return h("p", { class: "empty" }, "Nobody holds it.");
  const row = (claim, place) => [`${claim.lease}/${claim.number}`, [place, leaseButton(claim.lease), claim.token && String(claim.token), valueOf(claim)]];
  const rows = [...lock.holders.map((claim) => row(claim, "Holds")), ...lock.waiters.map((claim, i) => row(claim, `Waits, ${i + 1}.`))];
  return [table(["State", "Lease", "Token", "Value"], rows), further(lock.claim_count - rows.length)];
}

function leaseDetail({ name, owner, ttl_ms: ttl, remaining_ms: remaining, keys = [], claims = [], key_count: keyCount, claim_count: claimCount }) {
  const facts = [name, owner && `granted to ${owner}`, `${seconds(ttl)} to live`, remaining > 0 && `silent, with at most ${seconds(remaining)} left`];
  return [
    h("p", { class: "quiet" }, facts.filter(Boolean).join(" · ")),
    claims.length > 0 && table(["Lock", "Token"], claims.map((claim) => [`${claim.number}/${claim.lock}`, [lockButton(claim.lock), claim.token ? String(claim.token) : "waits"]])),
    keys.length > 0 && table(["Key"], keys.map((key) => [key, [key]])),
    further(keyCount + claimCount - keys.length - claims.length),
  ];
}

function contentOf({ result }, show) {
  if (!result) return h("p", { class: "empty" }, "Asking the leader.");
  if (result.error?.code === "lease_ended") return h("p", { class: "empty" }, "It has ended.");
  return result.error ? h("p", { class: "empty fault", role: "alert" }, sentence(result.error.message)) : show(result.answer);
}

function listPane({ view, prefix, list }) {
  const { rows, id, columns, cells, nothing } = views[view];
  const show = (answer) => [
    rows(answer).length ? table(columns, rows(answer).map((row) => [String(id(row)), cells(row)])) : h("p", { class: "empty" }, nothing[0], command(nothing[1])),
    answer.more && h("button", { type: "button", class: "next", "data-action": "coordination-next", "data-after": id(rows(answer).at(-1)) }, "Next page"),
  ];
  const find = [h("label", { for: "coordination-prefix" }, "Begins with"), h("input", { id: "coordination-prefix", name: "prefix", value: prefix, autocomplete: "off" }), h("button", { type: "submit" }, "Find")];
  return h(
    "div",
    { class: "list", "data-key": "list" },
    view !== "leases" && h("form", { "data-action": "coordination-prefix", "data-key": "prefix" }, find),
    h("div", { "data-key": view }, contentOf(list, show)),
  );
}

export function coordinationSection({ coordination: shown }) {
  const tab = ([id, { name }]) => h("button", { type: "button", "data-action": "coordination", "data-list": id, "aria-pressed": String(id === shown.view) }, name);
  const { detail } = shown;
  const panes = () => h("div", { class: "panes" }, listPane(shown), detail && h("div", { class: "detail", "data-key": detail.path }, h("h3", {}, detail.title), contentOf(detail, detail.content)));
  return h(
    "section",
    { class: "coordination", "aria-labelledby": "coordination", "data-key": "coordination" },
    h("h2", { id: "coordination" }, "Coordination"),
    h("div", { class: "filters", role: "group", "aria-label": "Show" }, Object.entries(views).map(tab)),
    shown.list ? panes() : h("p", { class: "empty" }, "Choose a list to see the holders and waiters of locks, the leases, or the keys of the configuration."),
  );
}
