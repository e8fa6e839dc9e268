// What the pages of an app's queue and of a share group have in common.

import { h } from "./dom.js";
import { count, duration, plural, sentence } from "./format.js";
import { lagText, pageOf, skipPager } from "./lists.js";
import { callout, cards, command, empty, fact, link } from "./parts.js";
import { topicUrl } from "./routes.js";

const ageOf = ({ oldest }, now) => (oldest ? duration(Math.max(now - Date.parse(oldest), 0)) : "–");

// queueMark returns in a few words what a queue leaves to an operator, or undefined.
export function queueMark({ stopped, dead, lost }) {
  if (stopped) return "stopped";
  return dead > 0 ? plural(dead, "dead record") : lost && plural(lost, "lost record");
}

export function queueSummary(whole, now) {
  const { locked, dead, lost, stopped, copy_failure: copyFailure } = whole.queue;
  return h(
    "div",
    { class: "summary", "data-key": "summary" },
    stopped && callout("unavailable", sentence(`it has stopped in ${stopped}`)),
    dead > 0 && callout("degraded", "Read its dead records with ", command("rivven-node consumers dead NAME"), ", and then retry or drop them."),
    copyFailure && callout("degraded", sentence(`its dead records can't be moved to ${copyFailure}`)),
    lost && callout("degraded", `Its log has removed ${plural(lost, "record")} that no worker had accepted.`),
    h(
      "dl",
      { class: "facts" },
      fact("Unfinished", lagText(whole)),
      fact("Locked", count(locked)),
      fact("Dead", count(dead)),
      fact("Oldest", ageOf(whole.queue, now)),
    ),
  );
}

// queuePartitions shows the partitions with dead records first. Those of an app's queue don't name their topic.
export function queuePartitions({ partitions = [], topic: only }, now) {
  if (!partitions.length) return empty("It reads no topic yet.");
  const row = ({ topic = only, partition, lag, queue }) => [
    `${topic}/${partition}`,
    [
      link(topicUrl(topic), topic),
      String(partition),
      lag === undefined ? "unknown" : count(lag),
      count(queue.locked),
      count(queue.dead),
      ageOf(queue, now),
    ],
  ];
  const figures = ["Partition", "Unfinished", "Locked", "Dead", "Oldest"].map((name) => [name, "number"]);
  const rows = pageOf(partitions.toSorted((a, b) => b.queue.dead - a.queue.dead)).map(row);
  return [cards(["Topic", ...figures], rows), skipPager(partitions.length)];
}
