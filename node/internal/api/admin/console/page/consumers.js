// The consumers and Kafka's groups on the page of logs, with the lag of each partition.

import { h } from "./dom.js";
import { count } from "./format.js";
import { chip, command, empty, link, pager, pageSize, section, shown, table, time } from "./parts.js";
import { readPath } from "./reads.js";
import { here, parameter } from "./routes.js";

const interval = 10_000; // each read asks all partitions for their ends

const fault = (text) => h("strong", { class: "fault" }, text);
const isFailing = ({ state }) => state === "failing" || state === "lost";

function consumerList({ consumers }) {
  const row = ({ name, topic, lag, failing, unknown, problem }) => [
    name,
    [link(here({ consumer: name, group: "", topic: "", from: "" }), name), [topic, h("p", { class: "fault" }, problem)], problem ? "unknown" : `${unknown ? "at least " : ""}${count(lag)}`, failing ? fault(count(failing)) : problem ? "" : "0"],
  ];
  return consumers.length ? table(["Consumer", "Topic", ["Lag in events", "number"], ["Failing", "number"]], consumers.map(row)) : empty("An app declares its consumers with ", command("consumer.New"));
}

// partitionList shows the failing partitions first.
function partitionList({ partitions = [], problem }) {
  const from = Number(parameter("from")) || 0;
  const error = (p) => p.error_time && h("p", { class: "quiet" }, time(p.error_time), ": ", p.error ?? "an error whose text your token may not read");
  const row = (p) => [String(p.partition), [String(p.partition), [isFailing(p) ? fault(p.state) : p.state, error(p)], p.node ? chip(p.node) : "", p.cursor && count(p.offset), p.lag === undefined ? "unknown" : count(p.lag)]];
  const page = [...partitions].sort((a, b) => isFailing(b) - isFailing(a)).slice(from, from + pageSize);
  return problem ? empty(problem) : [table(["Partition", "State", ["Node", "optional"], ["Offset", "number optional"], ["Lag", "number"]], page.map(row)), pager(partitions.length > from + pageSize && from + pageSize, "from")];
}

export const consumersSection = () => section("Consumers", shown(readPath("v1/consumers", interval), consumerList));

export function consumerDetail(name) {
  const title = `Partitions of the consumer ${name}`;
  return h("section", { class: "detail", "data-key": `consumer/${name}`, "data-target": true, tabindex: -1, "aria-label": title }, h("h2", {}, title), shown(readPath(`v1/consumers/${encodeURIComponent(name)}`, interval), partitionList));
}

function groupList({ groups }) {
  const from = Number(parameter("groups")) || 0;
  const row = ({ name, state, member_count, topics, lag, unknown, problem }) => [
    name,
    [link(here({ group: name, consumer: "", topic: "", from: "" }), name), state, count(member_count), [topics.join(", "), h("p", { class: "fault" }, problem)], problem ? "unknown" : `${unknown ? "at least " : ""}${count(lag)}`],
  ];
  const head = ["Group", ["State", "optional"], ["Members", "number"], ["Topics", "optional"], ["Lag in events", "number"]];
  return [table(head, groups.slice(from, from + pageSize).map(row)), pager(groups.length > from + pageSize && from + pageSize, "groups")];
}

function offsetList({ partitions = [], members = [] }) {
  const from = Number(parameter("from")) || 0;
  const clients = new Map(members.map((m) => [m.id, `${m.instance ?? m.client} on ${m.host}`]));
  const lag = (p) => (p.offset === undefined ? "" : p.lag === undefined ? "unknown" : count(p.lag));
  const row = (p) => [`${p.topic}/${p.partition}`, [p.topic, String(p.partition), clients.get(p.member) ?? "", p.offset === undefined ? "none yet" : count(p.offset), lag(p)]];
  const head = ["Topic", ["Partition", "number"], ["Member", "optional"], ["Offset", "number optional"], ["Lag", "number"]];
  if (!partitions.length) return empty("The group has no offsets and no assigned partitions.");
  return [table(head, partitions.slice(from, from + pageSize).map(row)), pager(partitions.length > from + pageSize && from + pageSize, "from")];
}

// groupsSection is left out of a cluster that has no groups.
export function groupsSection() {
  const read = readPath("v1/kafka-groups", interval);
  const isShown = read.answer ? read.answer.groups.length > 0 : read.error && read.error.status !== 404;
  return isShown ? h("section", { class: "groups", "data-key": "groups", tabindex: -1, "aria-label": "Kafka's groups" }, h("h2", {}, "Kafka's groups"), shown(read, groupList)) : "";
}

export function groupDetail(name) {
  const title = `Partitions of the group ${name}`;
  return h("section", { class: "detail", "data-key": `group/${name}`, "data-target": true, tabindex: -1, "aria-label": title }, h("h2", {}, title), shown(readPath(`v1/kafka-groups/${encodeURIComponent(name)}`, interval), offsetList));
}
