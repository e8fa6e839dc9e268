// The page of a kind of ordinary actors: its partitions, and its active keys.

import { kindPath } from "./api.js";
import { h } from "./dom.js";
import { count, duration, rate } from "./format.js";
import { listed } from "./keys.js";
import { callout, chip, empty, field, finder, notAllowed, pager, pageSize, shown, table, tabs } from "./parts.js";
import { readData, readPath } from "./reads.js";
import { go, here, kindUrl, parameter } from "./routes.js";
import { mayReadStates, nodeName } from "./state.js";

const interval = 5_000;

const numbers = (...names) => names.map((name) => [name, "number"]);
const node = (id) => [chip(id), " ", nodeName(id)];

function partitionList(kind) {
  const columns = ["Partition", "Node", ...numbers("Active keys", "Messages per second", "Waiting", "Longest mailbox", "Restarts", "Moves", "Dead letters")];
  const row = (p) => [
    String(p.partition),
    [String(p.partition), node(p.node), count(p.keys), rate(p.messages_per_second), ...[p.waiting, p.longest_mailbox, p.restarts, p.moves, p.dead_letters].map((n) => count(n))],
  ];
  return shown(readPath(kindPath(kind, ["actors", "stats"]), interval), ({ partitions, unanswered }) => [
    unanswered.length > 0 && callout("degraded", `The list lacks the partitions that did not answer: ${unanswered.join(", ")}.`),
    table(columns, partitions.map(row), "cards"),
  ]);
}

function activeList(kind) {
  if (!mayReadStates()) return notAllowed();
  const prefix = parameter("prefix");
  const form = finder((values) => go(here({ prefix: values.get("prefix"), after: "" })), field("Key begins with", "prefix", prefix));
  const columns = ["Key", "Node", ...numbers("Partition", "Runs for", "Idle for", "Waiting")];
  const row = (k) => [k.key, [k.key, node(k.node), String(k.partition), k.runs ? duration(k.age_ms) : "–", duration(k.idle_ms), count(k.waiting)]];
  return listed(readData(kindPath(kind, ["actors", "keys"], { prefix, after: parameter("after"), limit: pageSize })), form, ({ keys, more }) => [
    keys.length ? table(columns, keys.map(row), "cards") : empty(prefix ? "No active key begins like that." : "No key is active."),
    pager(more && keys.at(-1)?.key),
  ]);
}

export function actorLists(kind) {
  const views = { partitions: ["Partitions", partitionList], keys: ["Active keys", activeList] };
  const current = Object.hasOwn(views, parameter("view")) ? parameter("view") : "partitions";
  const [label, list] = views[current];
  return [
    tabs("Lists", Object.entries(views).map(([view, [text]]) => [kindUrl(kind, { view }), text, view === current])),
    h("section", { class: "list", tabindex: -1, "aria-label": label, "data-key": current }, list(kind)),
  ];
}
