// The page of one of the app's consumers or queues.

import { h } from "./dom.js";
import { count, sentence } from "./format.js";
import { lagText, pageOf, skipPager } from "./lists.js";
import { cards, dotted, empty, fact, link, section, shown, time, title } from "./parts.js";
import { queuePartitions, queueSummary } from "./queue.js";
import { readPath } from "./reads.js";
import { groupsUrl, topicUrl } from "./routes.js";
import { nodeName } from "./state.js";

const interval = 5_000;

const isFailing = ({ state }) => state === "failing" || state === "lost";

function row(p) {
  const text = p.error ?? "an error whose text your token may not read";
  const state = [
    isFailing(p) ? h("strong", { class: "fault" }, p.state) : p.state,
    p.error_time && h("p", { class: "quiet" }, time(p.error_time), ": ", text),
  ];
  const figures = [p.cursor ? count(p.offset) : "none yet", p.lag === undefined ? "unknown" : count(p.lag)];
  return [String(p.partition), [String(p.partition), state, p.node ? nodeName(p.node) : "–", ...figures]];
}

// content shows the failing partitions first.
function content(consumer, now) {
  const { partitions = [], problem, failing } = consumer;
  if (problem) return empty(sentence(problem));
  if (consumer.queue) return [queueSummary(consumer, now), section("Offsets", queuePartitions(consumer, now))];
  const rows = pageOf(partitions.toSorted((a, b) => isFailing(b) - isFailing(a))).map(row);
  const columns = ["Partition", ["State", "wide"], "Node", ["Offset", "number"], ["Lag", "number"]];
  return [
    h("div", { class: "summary" }, h("dl", { class: "facts" }, fact("Lag", lagText(consumer)), fact("Failing", count(failing)))),
    section("Cursors", cards(columns, rows, "numbered"), skipPager(partitions.length)),
  ];
}

export function consumerPage(name) {
  const read = readPath(`v1/consumers/${encodeURIComponent(name)}`, interval);
  const topic = read.answer?.topic;
  const about = dotted([read.answer?.queue ? "App's queue" : "App's consumer", topic && ["reads ", link(topicUrl(topic), topic)]]);
  const heading = title({ root: null, trail: [link(groupsUrl(), "Groups")], name, about });
  return h("div", { class: "group" }, heading, shown(read, (consumer) => content(consumer, read.at)));
}
