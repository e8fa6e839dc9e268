// The partitions of a topic, with what their replicas say about their logs.

import { withQuery } from "./api.js";
import { h } from "./dom.js";
import { count, size, sizeOrUnknown } from "./format.js";
import { pageOf, skipped, skipPager, unansweredNote } from "./lists.js";
import { stateName } from "./model.js";
import { cards, dotted, shown, time } from "./parts.js";
import { readPath } from "./reads.js";
import { isAlive, nodeName } from "./state.js";

const interval = 5_000;

function gapNote(node, { from, to, lost, accepted }) {
  const offsets = to - from === 1 ? `offset ${count(from)}` : `offsets ${count(from)} to ${count(to - 1)}`;
  return accepted ? `${offsets} given up` : lost ? `${offsets} lost` : `${nodeName(node)} can't read ${offsets}`;
}

function notesOf(replicas) {
  const notes = replicas.flatMap(({ node, full, damaged, expiry_waits: waits, cleaning, gaps = [] }) => [
    full && `no room on ${nodeName(node)}`,
    damaged && `damaged on ${nodeName(node)}`,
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
  if (!cleaning?.last) return null;
  return h("p", { class: "quiet" }, "cleaned ", time(cleaning.last), `, when ${count(cleaning.kept_records)} records stayed`);
}

// replicasOf says of each replica whether it leads, or by how many events it lags.
function replicasOf(partition, log, isStale) {
  const describe = (node) => {
    const lag = log?.replicas.find((replica) => replica.node === node)?.lag;
    const isConfirmed = log ? log.replicas.some((replica) => replica.node === node && replica.leads) : !isStale && isAlive(node);
    if (node === partition.leader) return `${nodeName(node)} ${isConfirmed ? "leads" : "has last led"}`;
    if (!partition.isr.includes(node)) return `${nodeName(node)} is out of sync${lag ? ` by ${count(lag)}` : ""}`;
    return lag ? `${nodeName(node)} lags by ${count(lag)}` : nodeName(node);
  };
  return [
    dotted(partition.replicas.map(describe)),
    log && [cleaningNote(log.replicas), h("p", { class: "fault" }, notesOf(log.replicas))],
  ];
}

function row(partition, log, isStale) {
  const { partition: number } = partition;
  const state = isStale ? "unknown" : (partition.state ?? "");
  const isFine = state === "online" || state === "starting";
  const figures = log ? [count(log.start), count(log.end), sizeOrUnknown(log.bytes), log.oldest ? time(log.oldest) : "–"] : [];
  const cells = [h("span", { class: isFine ? null : "fault" }, stateName(state)), replicasOf(partition, log, isStale)];
  return [String(number), [String(number), ...cells, ...(log ? figures : ["–", "–", "–", "–"])]];
}

export function partitionList(topic) {
  const path = `v1/topics/${encodeURIComponent(topic.name)}/log`;
  const from = Math.min(skipped(), topic.partitions.length);
  const read = readPath(withQuery(path, { from, stale: true }), interval);
  const figures = ["Start", "End", "Size", "Oldest event"].map((name) => [name, "number"]);
  return shown(read, (answer) => {
    const logs = new Map(answer.partitions.map((log) => [log.partition, log]));
    const rows = pageOf(topic.partitions).map((partition) => row(partition, logs.get(partition.partition), topic.may_be_stale));
    return [
      unansweredNote(answer),
      cards(["Partition", "State", ["Replicas", "wide"], ...figures], rows, "numbered"),
      skipPager(topic.partitions.length),
    ];
  });
}
