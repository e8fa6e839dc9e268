// The page with the sizes and rates of replicated logs, their partitions, and the room on each disk.

import { withQuery } from "./api.js";
import { consumerDetail, consumersSection, groupDetail, groupsSection } from "./consumers.js";
import { h, s } from "./dom.js";
import { count, rate, size } from "./format.js";
import { callout, chip, command, dotted, empty, field, finder, link, pager, pageSize, section, shown, table, time } from "./parts.js";
import { readPath } from "./reads.js";
import { clusterUrl, go, here, logsUrl, parameter } from "./routes.js";
import { state } from "./state.js";

const interval = 5_000;

const sizeOf = (bytes) => (bytes < 0 ? "unknown" : size(bytes));
const flow = (bytes) => `${size(Math.round(bytes))}/s`;
const nameOf = (id) => state.status.nodes.find((node) => node.id === id)?.name || `node ${id}`;
const missing = ({ unanswered }) => unanswered && callout("degraded", `These figures leave out ${unanswered.map(nameOf).join(", ")}, which didn't answer.`);

function topicTable(topics, urlOf) {
  const row = ({ name, id, bytes, per_second: rates }) => [id, [link(urlOf(name), name), sizeOf(bytes), rate(rates.appended_events), flow(rates.appended_bytes), flow(rates.read_bytes)]];
  return table(["Topic", ["All copies", "number"], ["Events/s", "number"], ["Appended", "number optional"], ["Read", "number optional"]], topics.map(row));
}

function topicList({ topics, more }) {
  if (!topics.length) return empty("No node stores such a log. An app declares its logs with ", command("topiclog.Topics"));
  return [topicTable(topics, (topic) => here({ topic, consumer: "", group: "", from: "" })), pager(more && topics.at(-1).name)];
}

// logsSummary lists some logs for the first page. It returns null while it knows of none.
export function logsSummary() {
  const read = readPath(withQuery("v1/logs", { limit: 10 }), interval);
  if (!read.answer?.topics.length) return null;
  const list = ({ topics, more }) => [topicTable(topics, (topic) => logsUrl({ topic })), more && h("p", { class: "hint" }, link(logsUrl(), "All logs"))];
  return section("Logs", missing(read.answer), shown(read, list));
}

function usage(disk) {
  const used = Math.round(100 - (100 * disk.free) / disk.size);
  const bar = s("svg", { class: disk.full ? "usage fault" : "usage", "aria-hidden": "true" }, s("rect", { width: `${used}%`, height: "100%" }));
  return [`${used} %`, bar];
}

function diskList({ disks }) {
  const row = (disk) => [
    `${disk.node}/${disk.name}`,
    [[chip(disk.node), " ", nameOf(disk.node), h("span", { class: "quiet" }, ` ${disk.name}`)], usage(disk), size(disk.size), disk.full ? h("strong", { class: "fault" }, "full") : size(disk.room)],
  ];
  return disks.length ? table(["Disk", ["Used", "number"], ["Size", "number optional"], ["Room for logs", "number"]], disks.map(row)) : empty("No node knows the size of its disk.");
}

function gapNote(node, { from, to, lost, accepted }) {
  const offsets = to - from === 1 ? `offset ${count(from)}` : `offsets ${count(from)} to ${count(to - 1)}`;
  return accepted ? `${offsets} given up` : lost ? `${offsets} lost` : `${nameOf(node)} can't read ${offsets}`;
}

function notesOf(replicas) {
  const notes = replicas.flatMap(({ node, full, damaged, expiry_waits: waits, cleaning, gaps = [] }) => [
    full && `no room on ${nameOf(node)}`,
    damaged && `damaged on ${nameOf(node)}`,
    waits && "log.max_age waits for the clocks",
    cleaning?.incomplete && "some older keys are lost",
    cleaning?.needed_bytes && `the cleaner needs ${size(cleaning.needed_bytes)} of room`,
    cleaning?.stalled && "the cleaner is stalled",
    ...gaps.map((gap) => gapNote(node, gap)),
  ]);
  return dotted([!replicas.some((replica) => replica.leads) && "no leader has answered", ...new Set(notes)]);
}

function cleaningNote(replicas) {
  const cleaning = replicas.find((replica) => replica.leads)?.cleaning;
  return cleaning?.last && h("p", { class: "quiet" }, "cleaned ", time(cleaning.last), `, when ${count(cleaning.kept_records)} records stayed`);
}

function partitionList(log) {
  const lag = (replica) => h("span", { class: "lag" }, chip(replica.node), h("span", { class: replica.node < 100 ? "hidden" : "" }, nameOf(replica.node)), " ", replica.leads ? "leads" : count(replica.lag));
  const row = ({ partition, start, end, bytes, oldest, replicas }) => [
    String(partition),
    [String(partition), [replicas.map(lag), cleaningNote(replicas), h("p", { class: "fault" }, notesOf(replicas))], count(start), count(end), sizeOf(bytes), oldest && time(oldest)],
  ];
  const columns = ["Partition", "Lag in events", ["Start", "number optional"], ["End", "number"], ["Size", "number"], ["Oldest event", "number optional"]];
  return [
    log.partitions.length ? table(columns, log.partitions.slice(0, pageSize).map(row)) : empty("No node has an open log of this topic."),
    pager(log.partitions[pageSize]?.partition ?? log.next, "from"),
  ];
}

function topicDetail(topic) {
  const read = readPath(withQuery(`v1/topics/${encodeURIComponent(topic)}/log`, { from: parameter("from"), stale: true }), interval);
  return h("section", { class: "detail", "data-key": `topic/${topic}`, "data-target": true, tabindex: -1, "aria-label": `Partitions of ${topic}` }, h("h2", {}, "Partitions of ", link(clusterUrl({ topic }), topic)), shown(read, partitionList));
}

export function logsPage() {
  const [prefix, topic] = [parameter("prefix"), parameter("topic")];
  const read = readPath(withQuery("v1/logs", { prefix, after: parameter("after"), limit: pageSize }), interval);
  const search = (prefix || read.answer?.more) && h("div", { class: "toolbar", "data-key": "search" }, finder((form) => go(here({ prefix: form.get("prefix"), after: "" })), field("Begins with", "prefix", prefix)));
  return h(
    "div",
    { class: "logs" },
    h("div", { class: "title" }, h("h1", { tabindex: -1 }, "Logs")),
    read.answer && missing(read.answer),
    h("div", { class: "panes", "data-key": "panes" }, section("Topics", search, shown(read, topicList)), read.answer && section("Disks", diskList(read.answer))),
    consumersSection(),
    groupsSection(),
    topic && topicDetail(topic),
    parameter("consumer") && consumerDetail(parameter("consumer")),
    parameter("group") && groupDetail(parameter("group")),
  );
}
