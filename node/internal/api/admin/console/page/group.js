// The page of one of Kafka's groups: its lag and how that moves, its offsets, and its members.

import { chart, spanOf } from "./chart.js";
import { h } from "./dom.js";
import { count, duration, plural, sentence } from "./format.js";
import { growthOf, stateOf, uncommittedOf } from "./groups.js";
import { lagText, listControls, matchesSearch, pageOf, skipPager, sortOf } from "./lists.js";
import { callout, cards, dotted, empty, fact, link, section, shown, time, title } from "./parts.js";
import { queuePartitions, queueSummary } from "./queue.js";
import { readPath } from "./reads.js";
import { groupsUrl, topicUrl } from "./routes.js";

const interval = 5_000;
const maxGap = 60_000; // the cluster measures each lag about every 20 s
const maxNamed = 10; // of the partitions without a commit

const orders = { name: "Topic", lag: "Lag" };

function remarks(group) {
  const { stalled_since: stalled, last_commit: committed, stopped, unknown, uncommitted = 0 } = group;
  const silent = unknown - uncommitted;
  return [
    stopped && callout("unavailable", sentence(stopped)),
    stalled && callout(
      "unavailable",
      h("strong", {}, "The group is stalled. "),
      "Its lag has grown, and it has committed nothing since ",
      time(committed ?? stalled),
      group.member_count ? ". Its members may fail on a record, so look at their logs." : ". It has no members.",
    ),
    uncommitted > 0 && callout(
      "degraded",
      `The group has no commit in ${uncommittedOf(group, maxNamed)}. `,
      "The lag leaves out the records there, because only its clients know whether they begin at the start or at the end.",
    ),
    silent > 0 && callout("degraded", `The lag leaves out ${plural(silent, "partition")} whose log didn't answer.`),
  ];
}

// lagChart ends with the present lag, unless a part of that is missing.
function lagChart({ history = [], lag, unknown, uncommitted = 0 }, now) {
  if (!history.length) return h("p", { class: "quiet" }, "No samples. The cluster takes one about every 20 seconds.");
  const samples = history.map((sample) => ({ at: Date.parse(sample.time), lag: sample.lag }));
  if (unknown === uncommitted) samples.push({ at: Math.max(now, samples.at(-1).at), lag });
  const peak = count(Math.max(...samples.map((sample) => sample.lag)));
  const span = duration(spanOf(samples));
  return [
    chart(`Lag: at most ${peak} in the last ${span}`, samples, (sample) => sample.lag, null, maxGap),
    h("small", {}, `At most ${peak} in the last ${span}`),
  ];
}

function facts(group, now) {
  const { last_commit: committed, lag_per_second: growth, history = [] } = group;
  const hasOffsets = group.partitions?.some(({ offset }) => offset !== undefined);
  const movement = growth ? [growth > 0 ? "growing" : "shrinking", growthOf(group)] : ["steady", "in the last minute"];
  return h(
    "dl",
    { class: "facts" },
    fact("Lag", lagText(group)),
    fact("Last commit", committed ? time(committed) : hasOffsets ? "unknown" : "none yet"),
    fact("Trend", ...(history.length > 1 ? movement : ["unknown"])),
    h("div", { class: "history" }, h("dt", {}, "Lag over time"), h("dd", {}, lagChart(group, now))),
  );
}

function offsetList({ partitions = [], members = [] }) {
  if (!partitions.length) return empty("The group has no offsets and no assigned partitions.");
  const clients = new Map(members.map((m) => [m.id, `${m.instance ?? m.client} on ${m.host}`]));
  const row = ({ topic, partition, member, offset, lag, committed }) => [
    `${topic}/${partition}`,
    [
      link(topicUrl(topic), topic),
      String(partition),
      clients.get(member) ?? "–",
      committed ? time(committed) : "–",
      offset === undefined ? "none yet" : count(offset),
      offset === undefined ? "–" : lag === undefined ? "unknown" : count(lag),
    ],
  ];
  const matching = partitions.filter(({ topic }) => matchesSearch(topic));
  if (sortOf(orders) === "lag") matching.sort((a, b) => (b.lag ?? -1) - (a.lag ?? -1));
  const figures = ["Committed", "Offset", "Lag"].map((name) => [name, "number"]);
  const columns = ["Topic", ["Partition", "number"], "Member", ...figures];
  return [
    listControls(orders, "Topic contains"),
    matching.length ? cards(columns, pageOf(matching).map(row)) : empty("The group reads no such topic."),
    skipPager(matching.length),
  ];
}

function memberList({ members = [], partitions = [], unknown: unknownInGroup, queue }) {
  if (!members.length) return empty("The group has no members now.");
  const owned = Map.groupBy(partitions, ({ member }) => member);
  const row = ({ id, instance, client, host }) => {
    const own = owned.get(id) ?? [];
    const lag = own.reduce((sum, partition) => sum + (partition.lag ?? 0), 0);
    const unknown = unknownInGroup > 0 && own.some((partition) => partition.lag === undefined);
    if (queue) return [id, [id, client || "–", host]]; // each member of a share group has all partitions
    return [id, [id, client || "–", instance ?? "–", host, count(own.length), lagText({ lag, unknown })]];
  };
  const columns = queue ? ["Member", "Client", "Host"] : ["Member", "Client", "Instance", "Host", ["Partitions", "number"], ["Lag", "number"]];
  return [cards(columns, pageOf(members, "members").map(row)), skipPager(members.length, "members")];
}

export function groupPage(name) {
  const read = readPath(`v1/kafka-groups/${encodeURIComponent(name)}`, interval);
  const group = read.answer;
  const about = group && dotted([
    stateOf(group),
    plural(group.member_count, "member"),
    `generation ${group.generation}`,
    group.owner && `first used by ${group.owner}`,
  ]);
  const content = () => [
    group.queue ? queueSummary(group, read.at) : h("div", { class: "summary", "data-key": "summary" }, remarks(group), facts(group, read.at)),
    section("Offsets", group.queue ? queuePartitions(group, read.at) : offsetList(group)),
    section("Members", memberList(group)),
  ];
  return h("div", { class: "group" }, title({ root: null, trail: [link(groupsUrl(), "Groups")], name, about }), shown(read, content));
}
