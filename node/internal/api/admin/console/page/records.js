// The view of a topic's records. It draws itself, because its records change much more often than the page around it.

import { h, patch } from "./dom.js";
import { count, plural, sentence, size } from "./format.js";
import { button, callout, command, empty } from "./parts.js";
import { choicesForm, choicesOf, queryOf } from "./records-form.js";
import { Reader } from "./records-reader.js";
import { recordList } from "./records-rows.js";

function skippedNote({ partition, unavailable, waiting, replaced, from, to, why }) {
  const note = (what) => callout("degraded", sentence(`${what}: ${why}`));
  if (waiting) return note(`Partition ${partition} waits at offset ${from}`);
  if (replaced) return note(`Partition ${partition} is read again from offset ${from}`);
  if (unavailable) return note(`Partition ${partition} is left out`);
  const offsets = to - from === 1 ? `Offset ${from}` : `Offsets ${from} to ${to - 1}`;
  return note(`${offsets} of partition ${partition} can't be read`);
}

function progress(reader) {
  const { total, remaining, scannedBytes, found, isBusy } = reader;
  if (reader.isFollowing) return remaining ? `Following, ${plural(remaining, "record")} behind` : "Following";
  if (!reader.query.search && isBusy) return "Reading…";
  if (!reader.query.search) return reader.hasAnswer && `${plural(found, "record")}${remaining ? ` of up to ${count(total)}` : ""}`;
  if (!reader.hasAnswer) return isBusy && "Searching…";
  const share = total ? Math.floor((100 * (total - remaining)) / total) : 100;
  const verb = isBusy ? "Searching" : remaining ? "Searched" : "Searched all";
  return [
    remaining > 0 && h("progress", { max: 100, value: share, "aria-label": "Share of the records that are searched" }),
    `${verb}${remaining ? ` ${share} %` : ""}: ${count(found)} ${found === 1 ? "match" : "matches"} in ${size(scannedBytes)}`,
  ];
}

function statusLine(reader) {
  const { isBusy, isFollowing, next, query } = reader;
  const toggle = () => (isFollowing ? reader.stop() : reader.follow());
  return h(
    "div",
    { class: "freshness", "data-key": "status" },
    h("span", { class: "quiet", role: "status" }, progress(reader)),
    query.search && isBusy && !isFollowing && button("Stop", () => reader.stop()),
    query.search && !isBusy && next && button("Search on", () => reader.more()),
    button("Refresh", () => reader.start(query)),
    button("Follow", toggle, { "aria-pressed": String(isFollowing), title: "Show new records as they come" }),
  );
}

function nothing({ isBusy, isFollowing, error, next, query }) {
  if (isFollowing) return empty(query.search ? "Waiting for new records that match." : "Waiting for records.");
  if (isBusy || error) return null;
  if (query.search) return empty(next ? "Nothing has matched so far." : "No record matches.");
  return empty("There are no records here.");
}

const forbidden = (topic) =>
  h(
    "p",
    { class: "empty", role: "alert" },
    "This token may not see the records of this topic. An administrator makes one that may with ",
    command(`rivven-node access create NAME --consume ${topic} --groups GROUP`),
  );

function content(reader, partitions) {
  const { error, records, next, isBusy, query } = reader;
  if (error?.status === 403) return forbidden(reader.topic);
  const further = query.from === "newest" ? "Older records" : "Later records";
  return [
    choicesForm(partitions),
    statusLine(reader),
    h(
      "div",
      { "data-key": "notes" },
      error && h("p", { class: "fault", role: "alert" }, sentence(error.message)),
      reader.skipped.map(skippedNote),
    ),
    h("div", { "data-key": "list" }, records.length ? recordList(reader) : nothing(reader)),
    next && records.length > 0 && !reader.isFollowing &&
      h("p", { class: "pager", "data-key": "more" }, button(further, () => reader.more(), { "aria-disabled": isBusy && "true" })),
  ];
}

// mountRecords shows the records of a topic in an element, and returns the function that stops it. The choices of the
// user stand in the parameters of the address. partitions is optional, and only limits the field for a partition.
export function mountRecords(element, topic, { partitions } = {}) {
  const root = h("div", { class: "record-view" });
  const reader = new Reader(topic, () => patch(root, h("div", { class: "record-view" }, content(reader, partitions))));
  let shown = null;
  const showChoices = () => {
    const choices = choicesOf(location.hash);
    if (JSON.stringify(choices) === shown) return;
    shown = JSON.stringify(choices);
    reader.start(queryOf(choices));
  };
  // Another address of the same page changes the choices. On another page, the caller is about to stop the view.
  const page = () => location.hash.split("?")[0];
  const mountedAt = page();
  const onAddress = () => page() === mountedAt && showChoices();
  addEventListener("hashchange", onAddress);
  root.addEventListener("unchanged", () => reader.start(reader.query));
  element.replaceChildren(root);
  showChoices();
  return () => {
    removeEventListener("hashchange", onAddress);
    reader.close();
    root.remove();
  };
}
