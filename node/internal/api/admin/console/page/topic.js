// The page of a topic: its figures, and a tab each for its records, groups, partitions, transactions and settings.

import { withQuery } from "./api.js";
import { h } from "./dom.js";
import { count, flow, plural, rate, sentence, sizeOrUnknown } from "./format.js";
import { groupList, readGroups } from "./groups.js";
import { listSection, unansweredNote } from "./lists.js";
import { mounted } from "./mount.js";
import { callout, dotted, empty, fact, link, shown, table, tabs, title } from "./parts.js";
import { partitionList } from "./partitions.js";
import { readPath } from "./reads.js";
import { names as recordChoices } from "./records-form.js";
import { mountRecords } from "./records.js";
import { clusterUrl, parameter, topicsUrl, topicUrl } from "./routes.js";
import { isAdmin, isTeam } from "./state.js";
import { readSummaries } from "./topics.js";
import { readTransactions, transactionList } from "./transactions.js";

const interval = 5_000;

function about(topic) {
  return dotted([
    plural(topic.partitions.length, "partition"),
    plural(topic.replication_factor, "replica"),
    topic.settings?.["log.compact"] === "true" && "compacted",
    !topic.tracked && "untracked",
    !isTeam() && link(clusterUrl({ topic: topic.name }), "Placement on the nodes"),
  ]);
}

function facts({ bytes, per_second: rates }) {
  return h(
    "dl",
    { class: "facts" },
    fact("All copies", sizeOrUnknown(bytes)),
    fact("Events per second", rate(rates.appended_events)),
    fact("Appended", flow(rates.appended_bytes)),
    fact("Read", flow(rates.read_bytes)),
  );
}

function settings(topic) {
  const minimum = topic.min_in_sync_follows ? `${topic.min_in_sync}, which follows the factor` : topic.min_in_sync;
  const rows = [
    ["Id", topic.id],
    ["Replication factor", topic.replication_factor],
    minimum && ["Minimum of replicas in sync", minimum],
    ["Unclean elections", topic.unclean_election ? "allowed" : "not allowed"],
  ].filter(Boolean);
  const own = Object.entries(topic.settings ?? {});
  return [
    table(["Setting", "Value"], [
      ...rows.map(([name, value]) => [name, [name, String(value)]]),
      ...own.map(([key, value]) => [`own/${key}`, [h("code", {}, key), value]]),
    ]),
    !own.length && empty("The topic has no settings of its own."),
  ];
}

function records({ name, id, partitions }) {
  return mounted(`records/${id}`, (element) => mountRecords(element, name, { partitions: partitions.length }));
}

// viewsOf returns the tabs. Their reads run whichever tab is open, so that each can show its count.
function viewsOf(topic) {
  const groups = readGroups(topic.name);
  const transactions = readTransactions(topic.name);
  const mayHaveRecords = topic.tracked && (isAdmin() || isTeam()); // a read-only token never sees any
  return [
    mayHaveRecords && { id: "records", name: "Records", show: () => records(topic) },
    { id: "groups", name: "Groups", total: groups.error ? undefined : groups.answer?.length, show: () => groupList(groups, topic.name) },
    { id: "partitions", name: "Partitions", total: topic.partitions.length, show: () => partitionList(topic) },
    {
      id: "transactions",
      name: "Open transactions",
      total: transactions.error ? undefined : transactions.answer?.length,
      show: () => transactionList(transactions, topic.name),
    },
    { id: "settings", name: "Settings", show: () => settings(topic) },
  ].filter(Boolean);
}

function content(topic) {
  const summary = readSummaries({ topic: topic.name }).answer;
  const figures = summary?.topics[0];
  const views = viewsOf(topic);
  const current = views.find(({ id }) => id === parameter("view")) ?? views[0];
  const choices = Object.fromEntries(recordChoices.map((name) => [name, parameter(name)])); // they outlast a visit to another tab
  const tab = (view) => [
    topicUrl(topic.name, { view: view.id, ...choices }),
    [view.name, view.total !== undefined && [" ", h("span", { class: "quiet" }, count(view.total))]],
    view === current,
  ];
  const trouble = figures?.troubled && link(topicUrl(topic.name, { view: "partitions" }), "See the partitions");
  return [
    h(
      "div",
      { class: "summary", "data-key": "summary" },
      summary && unansweredNote(summary),
      topic.may_be_stale && callout("degraded", "This node can't reach a majority, so the leaders and states of the partitions are unknown."),
      trouble && callout("degraded", `The topic isn't healthy in ${plural(figures.troubled, "partition")}. `, trouble),
      topic.warnings?.map((warning) => callout("degraded", sentence(warning))),
      figures && facts(figures),
    ),
    h("div", { "data-key": "tabs" }, tabs("Views of the topic", views.map(tab))),
    listSection(current.name, current.show()),
  ];
}

export function topicPage(name) {
  const read = readPath(withQuery(`v1/topics/${encodeURIComponent(name)}`, { stale: true }), interval);
  const trail = [link(topicsUrl(), "Topics")];
  return h("div", { class: "topic" }, title({ root: null, trail, name, about: read.answer && about(read.answer) }), shown(read, content));
}
