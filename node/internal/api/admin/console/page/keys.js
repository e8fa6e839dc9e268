// Lists of the keys of a kind: by prefix, the hottest, the paused and the locked ones.

import { pauseButton } from "./actions.js";
import { kindPath } from "./api.js";
import { h } from "./dom.js";
import { count, rate, size } from "./format.js";
import { command, dotted, empty, field, finder, freshness, link, pager, pageSize, payload, shown, table, time } from "./parts.js";
import { readData } from "./reads.js";
import { go, here, keyUrl, parameter } from "./routes.js";
import { addressLink, isWorkflow, keyLink } from "./shapes.js";

const readPage = (kind, list, query) => readData(kindPath(kind, [list], { ...query, after: parameter("after"), limit: pageSize }));

// listed puts the controls of a list above what show makes of its answer.
export const listed = (read, controls, show) => [h("div", { class: "toolbar" }, h("div", {}, controls), freshness(read)), shown(read, show)];

export function keyList(kind) {
  const prefix = parameter("prefix");
  const form = finder((values) => go(here({ prefix: values.get("prefix"), after: "" })), field(isWorkflow(kind) ? "Id begins with" : "Key begins with", "prefix", prefix));
  const row = ({ key, bytes, items }) => [key, [keyLink(kind, key), bytes ? size(bytes) : "none", items ? count(items) : "–"]];
  const none = () => (prefix ? empty("No key with a state, items or reminders begins like that. ", link(keyUrl(kind, prefix), "Open this key anyway")) : empty("There are no keys yet."));
  return listed(readPage(kind, "keys", { prefix }), form, ({ keys, more }) => [
    keys.length ? table(["Key", ["State", "number"], ["Items", "number"]], keys.map(row)) : none(),
    pager(more && keys.at(-1)?.key),
  ]);
}

export function hotList(kind) {
  const row = ({ key, partition, per_second: turns }) => [key, [keyLink(kind, key), String(partition), rate(turns)]];
  return listed(readData(kindPath(kind, ["hot-keys"])), null, ({ keys }) =>
    keys.length ? table(["Key", ["Partition", "number"], ["Turns per second", "number"]], keys.map(row)) : empty("No key stands out in the last minute."),
  );
}

export function pausedList(kind) {
  const row = ({ key, since, for_purge: purge }) => [key, [keyLink(kind, key), [time(since), purge && ", for a purge"], pauseButton(kind, key, true)]];
  return listed(readPage(kind, "pauses"), null, ({ pauses, more }) => [
    pauses.length ? table(["Key", "Paused since", [h("span", { class: "hidden" }, "Action"), "number"]], pauses.map(row)) : empty("No key is paused by itself."),
    pager(more && pauses.at(-1)?.key),
  ]);
}

// lockDetails describes the transaction that has locked a key.
export function lockDetails(kind, lock) {
  return [
    h("p", { class: "quiet" }, dotted([["transaction ", h("code", {}, lock.transaction)], ["since ", time(lock.since)], lock.waits_for?.kind && ["waits for ", addressLink(lock.waits_for)]])),
    lock.state && [h("p", { class: "quiet" }, "A commit stores:"), payload(lock.state)],
    lock.deletes && h("p", { class: "quiet" }, "A commit deletes the state."),
    lock.in_doubt && h("p", { class: "fault" }, "It is in doubt, so an operator must decide it. Begin with ", command(`rivven-node kinds locks ${kind}`)),
  ];
}

export function lockedList(kind) {
  const entry = (lock) => h("li", { "data-key": lock.key, class: lock.in_doubt ? "stuck" : null }, h("p", {}, keyLink(kind, lock.key)), lockDetails(kind, lock));
  return listed(readPage(kind, "locks"), null, ({ locks, more, unanswered }) => [
    unanswered.length > 0 && h("p", { class: "fault" }, `The list lacks the partitions that did not answer: ${unanswered.join(", ")}.`),
    locks.length ? h("ul", { class: "entries" }, locks.map(entry)) : !unanswered.length && empty("No transaction has locked a key."),
    pager(more && locks.at(-1)?.key),
  ]);
}
