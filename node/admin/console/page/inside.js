// The section that looks into the selected durable kind. Its figures are read with the status. Keys, states, items and pending work are read only when the
// user asks for them, because each such request is audited.

import { ApiError, attempt, get } from "./api.js";
import { h } from "./dom.js";
import { command, fact, sentence } from "./views.js";

const statsInterval = 4_000;
const pageSize = 20;
const maxMessage = 300; // characters that are shown without a click

const views = { keys: "Keys", hot: "Hottest keys", stuck: "Stuck", pending: "Pending" };
const places = { outbox: "Outbox", inbox: "Inbox", activities: "Activity", dead_letters: "Dead letter", reminders: "Reminder", calls: "Unanswered call", deferred: "Deferred request" };

const pathOf = (inside, rest, query = {}) => `v1/kinds/${encodeURIComponent(inside.kind)}/${rest}?${new URLSearchParams(query)}`;

// readStats follows the selection, which may be no durable kind, and renews its figures.
export async function readStats(state, kind) {
  if (state.inside?.kind !== kind) state.inside = kind ? { kind, at: 0, stats: {}, view: null, prefix: "", list: null, key: null } : null;
  const { inside } = state;
  if (!inside || Date.now() - inside.at < statsInterval) return;
  inside.at = Date.now();
  inside.stats = await attempt(() => get(pathOf(inside, "stats")));
}

async function readPage(inside, view, after) {
  if (view === "hot") return { rows: (await get(pathOf(inside, "hot-keys"))).keys };
  if (view === "keys") {
    const { keys, more } = await get(pathOf(inside, "keys", { prefix: inside.prefix, after, limit: pageSize }));
    return { rows: keys, next: more && keys.at(-1)?.key };
  }
  for (;;) {
    const { pending, next } = await get(pathOf(inside, "pending", { stuck: view === "stuck", after, limit: pageSize }));
    if (pending.length || !next) return { rows: pending, next };
    after = next;
  }
}

// An answer goes into the object that its request made, so one that comes late is not shown.
async function showList(inside, view, after = "") {
  const list = {};
  Object.assign(inside, { view, list });
  Object.assign(list, await attempt(() => readPage(inside, view, after)));
}

async function showKey(inside, name) {
  const key = { name };
  inside.key = key;
  Object.assign(key, await attempt(() => {
    if (name === "." || name === "..") throw new ApiError(0, "invalid", "a browser can't ask for this key: use the command kinds get");
    return get(pathOf(inside, `keys/${encodeURIComponent(name)}`));
  }));
}

async function showItems(inside, collection, after = "") {
  const items = { collection };
  inside.key.items = items;
  const path = `keys/${encodeURIComponent(inside.key.name)}/items/${encodeURIComponent(collection)}`;
  Object.assign(items, await attempt(() => get(pathOf(inside, path, { after, limit: pageSize }))));
}

// insideActions return promises, after which the page is drawn again.
export const insideActions = (state) => ({
  view: (button) => showList(state.inside, button.dataset.view),
  next: () => showList(state.inside, state.inside.view, state.inside.list.answer.next),
  key: (button) => showKey(state.inside, button.dataset.name),
  items: (button) => showItems(state.inside, button.dataset.name),
  nextItems() {
    const { collection, answer } = state.inside.key.items;
    return showItems(state.inside, collection, answer.items.at(-1).name);
  },
  prefix(form) {
    state.inside.prefix = new FormData(form).get("prefix");
    return showList(state.inside, "keys");
  },
});

const count = (n) => n.toLocaleString("en");
const rate = (n) => n.toLocaleString("en", { maximumFractionDigits: n < 100 ? 2 : 0 });
const latency = (us) => (us < 1e6 ? `${(us / 1e3).toLocaleString("en", { maximumSignificantDigits: 2 })} ms` : `${(us / 1e6).toFixed(1)} s`);
const size = (bytes) => (bytes < 1024 ? `${bytes} B` : bytes < 2 ** 20 ? `${(bytes / 1024).toFixed(1)} KiB` : `${(bytes / 2 ** 20).toFixed(1)} MiB`);
const moment = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "medium", hourCycle: "h23" });

function fault(error) {
  if (error.status !== 403) return h("p", { class: "empty fault", role: "alert" }, sentence(error.message));
  return h("p", { class: "empty", role: "alert" }, "This token may not read keys and states. An administrator makes one that may with ", command("rivven-node access create NAME --read-only --read-states"));
}

const reading = () => h("p", { class: "empty" }, "Asking the leaders.");

function figures({ answer, error }) {
  if (!answer) return error ? fault(error) : reading();
  const { items, pending, per_second: rates, latency: times } = answer;
  return [
    h(
      "dl",
      { class: "figures" },
      fact("Keys", count(answer.keys), items ? `${count(items)} items, ${size(answer.bytes)}` : size(answer.bytes)),
      fact("Requests per second", rate(rates.requests), `${rate(rates.failed_requests)} failed`),
      fact("Median latency", times.p50_us ? latency(times.p50_us) : "–", times.p99_us > 0 && `99 % within ${latency(times.p99_us)}`),
      fact("Dead letters", count(pending.dead_letters)),
      fact("Outbox", count(pending.outbox)),
      fact("Inbox", count(pending.inbox), `${rate(rates.messages)} turns/s`),
      fact("Activities", count(pending.activities), `${rate(rates.activities)} attempts/s`),
      fact("Reminders", count(pending.reminders), `${rate(rates.reminders)} turns/s`),
    ),
    answer.unanswered.length > 0 && h("p", { class: "fault" }, `These figures lack the partitions that did not answer: ${answer.unanswered.join(", ")}.`),
  ];
}

const keyButton = (name) => h("button", { type: "button", class: "key", "data-action": "key", "data-name": name, "aria-label": `Key ${name}` }, name);

function keyTable(rows, heading, valueOf) {
  return h(
    "table",
    {},
    h("thead", {}, h("tr", {}, h("th", { scope: "col" }, "Key"), h("th", { scope: "col", class: "number" }, heading))),
    h("tbody", {}, rows.map((row) => h("tr", {}, h("th", { scope: "row" }, keyButton(row.key)), h("td", { class: "number" }, valueOf(row))))),
  );
}

function payload({ value, base64 }, indent) {
  const json = value !== undefined && JSON.stringify(value, null, indent);
  const block = (text) => (indent || text.length <= maxMessage ? h("pre", { tabindex: indent ? 0 : null }, text) : h("details", {}, h("summary", {}, `${count(text.length)} characters`), h("pre", { tabindex: 0 }, text)));
  return [json && block(json), base64 !== undefined && [h("p", { class: "quiet" }, "The leader can't show all of it as JSON. In base64 it is:"), block(base64)]];
}

function work(kind, it, withKey) {
  const other = it.from ?? it.to;
  const details = [
    it.state && `${it.state.replaceAll("_", " ")}${it.node ? ` on node ${it.node}` : ""}`,
    other && `${it.call ? "call " : ""}${it.from ? "from" : "to"} ${other.kind} ${JSON.stringify(other.key)}`,
    it.name && `named ${JSON.stringify(it.name)}`,
    it.tenant && `for ${JSON.stringify(it.tenant)}`,
    it.every_ms && `every ${count(it.every_ms / 1000)} s`,
    it.cron,
    it.activity_id && `id ${it.activity_id}`,
    it.since && `since ${moment.format(new Date(it.since))}`,
    it.due && `due ${moment.format(new Date(it.due))}`,
    it.deadline && `deadline ${moment.format(new Date(it.deadline))}`,
    it.waits_for && `waits for ${it.waits_for}`,
    it.failures > 0 && `failed ${it.failures === 1 ? "once" : `${count(it.failures)} times`}`,
  ];
  const verb = it.key ? "retry" : "drop";
  return h(
    "li",
    { class: it.stuck ? "stuck" : "" },
    h("p", {}, h("strong", {}, places[it.place] ?? it.place, it.stuck && it.place !== "dead_letters" && ", stuck"), " ", h("code", {}, it.message.type), withKey && it.key && [" of ", keyButton(it.key)]),
    h("p", { class: "quiet" }, details.filter(Boolean).join(" · ")),
    payload(it.message),
    it.error && h("p", { class: "fault" }, it.error),
    it.stuck && it.place !== "outbox" && !it.waits_for && h("p", { class: "step" }, command(`rivven-node kinds ${verb} ${kind} ${it.id}`), verb === "retry" && h("span", { class: "quiet" }, " or drop")),
  );
}

const pendingList = (kind, all, withKey) => h("ul", { class: "entries" }, all.map((it) => work(kind, it, withKey)));

const nothing = { keys: "There are no such keys.", hot: "No key stands out in the last minute.", stuck: "Nothing is stuck.", pending: "There are no reminders, open messages, activities or dead letters." };

function listPane({ kind, view, prefix, list: { answer, error } }) {
  const rows = () => {
    if (!answer.rows.length) return h("p", { class: "empty" }, nothing[view]);
    if (view === "keys") return keyTable(answer.rows, "State", (row) => [row.bytes ? size(row.bytes) : "none", row.items > 0 && `, ${count(row.items)} items`]);
    return view === "hot" ? keyTable(answer.rows, "Turns per second", (row) => rate(row.per_second)) : pendingList(kind, answer.rows, true);
  };
  return h(
    "div",
    { class: "list", "data-key": "list" },
    view === "keys" && h("form", { "data-action": "prefix", "data-key": "prefix" }, h("label", { for: "prefix" }, "Begins with"), h("input", { id: "prefix", name: "prefix", value: prefix, autocomplete: "off" }), h("button", { type: "submit" }, "Find")),
    h("div", {}, answer ? rows() : error ? fault(error) : reading()),
    answer?.next && h("button", { type: "button", class: "next", "data-action": "next" }, "Next page"),
  );
}

function collectionTable(all, selected) {
  const open = ({ name }) => h("button", { type: "button", class: "key", "data-action": "items", "data-name": name, "aria-label": `Items in ${name}`, "aria-pressed": String(name === selected) }, name);
  return h(
    "table",
    { class: "collections" },
    h("thead", {}, h("tr", {}, h("th", { scope: "col" }, "Collection"), ["Items", "Size"].map((heading) => h("th", { scope: "col", class: "number" }, heading)))),
    h("tbody", {}, all.map((c) => h("tr", {}, h("th", { scope: "row" }, open(c)), h("td", { class: "number" }, count(c.count)), h("td", { class: "number" }, size(c.bytes))))),
  );
}

function itemPage({ answer, error }) {
  const content = () => [
    h("p", { class: "quiet" }, h("code", {}, answer.collection.type)),
    h("ul", { class: "entries" }, answer.items.map((it) => h("li", {}, h("p", {}, h("strong", {}, it.name)), payload(it)))),
    answer.more && h("button", { type: "button", class: "next", "data-action": "nextItems" }, "Next items"),
  ];
  return h("div", { class: "items", "data-key": "items" }, answer ? content() : error ? fault(error) : reading());
}

function keyPane(kind, { name, answer, error, items }) {
  const content = () => [
    h("p", { class: "quiet" }, `Partition ${answer.partition} · `, answer.state ? h("code", {}, answer.state.type ?? "a type that the leader doesn't know") : "no state", answer.paused && " · paused",
      answer.lock && (answer.lock.in_doubt ? " · locked, in doubt" : " · locked")),
    answer.state && payload(answer.state, 2),
    answer.collections.length > 0 && collectionTable(answer.collections, items?.collection),
    items && itemPage(items),
    answer.collections.length > 0 && answer.pending.length > 0 && h("p", { class: "quiet" }, "Pending"),
    pendingList(kind, [...answer.pending, ...(answer.calls?.pending ?? []), ...(answer.deferred?.pending ?? [])], false),
    answer.next && h("p", { class: "quiet" }, "More may be pending: run ", command(`rivven-node kinds pending ${kind} --key KEY --limit 0`)),
  ];
  return h("div", { class: "detail", "data-key": "detail", "aria-live": "polite" }, h("h3", {}, name), answer ? content() : error ? fault(error) : reading());
}

// insideSection returns null unless a durable kind is selected.
export function insideSection({ inside }) {
  if (!inside) return null;
  const tab = ([id, name]) => h("button", { type: "button", "data-action": "view", "data-view": id, "aria-pressed": String(id === inside.view) }, name);
  return h(
    "section",
    { class: "inside", "aria-labelledby": "inside" },
    h("h2", { id: "inside" }, `Inside ${inside.kind}`),
    h("div", {}, figures(inside.stats)),
    h("div", { class: "filters", role: "group", "aria-label": "Read" }, Object.entries(views).map(tab)),
    inside.list ? h("div", { class: "panes", "data-key": `panes-${inside.kind}` }, listPane(inside), inside.key && keyPane(inside.kind, inside.key)) : h("p", { class: "empty" }, "Keys, states, items and messages are read when you ask for them. The audit stream records that."),
  );
}
