// The open transactions of logs, for the whole cluster or for one topic. An admin can abort them.

import { get, post, withQuery } from "./api.js";
import { actionButton } from "./dialog.js";
import { h } from "./dom.js";
import { count, duration } from "./format.js";
import { listControls, listSection, matchesSearch, pageOf, skipPager } from "./lists.js";
import { cards, empty, link, shown, title } from "./parts.js";
import { read } from "./reads.js";
import { groupUrl, topicUrl } from "./routes.js";
import { isAdmin, isTeam } from "./state.js";

const interval = 3_000;
const maxNames = 5; // of the topics or groups in a row

// readAll reads up to ten pages, since a cluster has at most 10,000 open transactions.
async function readAll(signal) {
  const all = new Map(); // an id that has begun another transaction meanwhile may be on two pages
  let from = "";
  do {
    const page = await get(withQuery("v1/ledger/ids", { from }), signal);
    for (const it of page.ids) all.set(it.id, it);
    from = page.next;
  } while (from);
  return [...all.values()];
}

// readTransactions has the oldest first. With a topic, it has those that write to it.
export function readTransactions(topic) {
  const { answer, error } = read("transactions", readAll, interval);
  return { answer: answer?.filter(({ open }) => !topic || open.topics.includes(topic)), error };
}

// abortButton names the transaction's number, so that it spares one that the producer has begun since the page was drawn.
function abortButton({ id, open }) {
  async function run() {
    await post(withQuery("v1/ledger/abort", { id, number: open.number }));
    return `The transaction of ${id} is aborted.`;
  }
  const effect = "Readers of committed records skip its records and go on, and its offsets are dropped. Its producer gets an error.";
  const action = { question: `Abort the transaction of ${id}?`, effect, verb: "Abort", danger: true, run };
  return actionButton("Abort", action, { "aria-label": `Abort the transaction of ${id}` });
}

function links(names, urlOf) {
  if (!names.length) return "–";
  const rest = names.length - maxNames;
  return [names.slice(0, maxNames).map((name, i) => [i > 0 && ", ", link(urlOf(name), name)]), rest > 0 && ` and ${count(rest)} more`];
}

function row(it) {
  const { id, open, timeout_ms: timeout } = it;
  const cells = [id, links(open.topics, topicUrl), links(open.groups, groupUrl), duration(open.age_ms), duration(timeout)];
  return [id, isAdmin() ? [...cells, abortButton(it)] : cells];
}

function noTransactions(total, topic) {
  if (total > 0) return empty("No open transaction has such an id.");
  const where = topic ? " on this topic" : "";
  return empty(isTeam() ? `None of your transactions is open${where}. Those of other users aren't shown.` : `No transaction is open${where}.`);
}

export function transactionList(transactions, topic) {
  const columns = ["Transactional id", "Topics", "Groups", ["Open for", "number"], ["Timeout", "number"]];
  if (isAdmin()) columns.push(["Action", "number"]);
  const list = (all) => {
    const matching = all.filter(({ id }) => matchesSearch(id));
    if (!matching.length) return noTransactions(all.length, topic);
    return [cards(columns, pageOf(matching).map(row)), skipPager(matching.length)];
  };
  return [listControls({}, "Id contains"), shown(transactions, list)];
}

export function transactionsPage() {
  const about = "Readers of committed records wait at the first record of an open transaction. The oldest comes first.";
  const list = listSection("List of transactions", transactionList(readTransactions()));
  return h("div", {}, title({ root: null, name: "Open transactions", about }), list);
}
