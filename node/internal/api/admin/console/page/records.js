// The view of a topic's records. It draws itself, because its records change much more often than the page around it.

import { h, patch } from "./dom.js";
import { count, plural, sentence, size } from "./format.js";
import { button, callout, command, empty } from "./parts.js";
import { choicesForm, choicesOf, faultOf, queryOf } from "./records-form.js";
import { maxShown, Reader } from "./records-reader.js";
import { recordList } from "./records-rows.js";

const maxPartitionNotes = 10;

function skippedNote({ partition, unavailable, waiting, replaced, from, to, why }) {
  const note = (what) => callout("degraded", sentence(`${what}: ${why}`));
  if (waiting) return note(`Partition ${partition} waits at offset ${from}`);
  if (replaced) return note(`Partition ${partition} is read again from offset ${from}`);
  if (unavailable) return note(`Partition ${partition} is left out`);
  const offsets = to - from === 1 ? `Offset ${from}` : `Offsets ${from} to ${to - 1}`;
  return note(`${offsets} of partition ${partition} can't be read`);
}

function notes({ error, isBusy, skipped, remarks }) {
  const [partitions, gaps] = [true, false].map((isWhole) => skipped.filter((gap) => Boolean(gap.unavailable) === isWhole));
  const rest = partitions.length - maxPartitionNotes;
  return [
    error && h("p", { class: "fault", role: "alert" }, sentence(error.message), isBusy && " The page tries again by itself."),
    partitions.slice(0, maxPartitionNotes).map(skippedNote),
    rest > 0 && callout("degraded", `${count(rest)} more partitions don't answer.`),
    gaps.map(skippedNote),
    [...remarks].map((text) => callout("neutral", text)),
  ];
}

function searchProgress({ total, remaining, scannedBytes, records, isBusy, isComplete, hasAnswer, lacksRecords }) {
  if (!hasAnswer) return isBusy ? "Searching…" : "Stopped";
  const found = `${count(records.length)} ${records.length === 1 ? "match" : "matches"} in ${size(scannedBytes)}`;
  if (isComplete) return `${lacksRecords ? "Searched what could be read" : "Searched all"}: ${found}`;
  const share = Math.floor((100 * (total - remaining)) / Math.max(total, 1));
  return [
    h("progress", { max: 100, value: share, "aria-label": "Share of the records that are searched" }),
    `${isBusy ? "Searching" : "Stopped at"} ${share} %: ${found}`,
  ];
}

function progress(reader) {
  const { total, remaining, records, isBusy, error } = reader;
  if (reader.isFollowing) return remaining ? `Following, ${plural(remaining, "record")} behind` : "Following";
  if (reader.hasFollowed) return "Stopped following";
  if (error && !reader.hasAnswer) return null;
  if (reader.query.search) return searchProgress(reader);
  if (isBusy) return "Reading…";
  return reader.hasAnswer && `${plural(records.length, "record")}${remaining ? ` of up to ${count(total)}` : ""}`;
}

// searchButton is one button for both jobs, so that it keeps the focus.
function searchButton(reader) {
  const { isBusy, isFollowing, isComplete, hasAnswer, error, query } = reader;
  if (!query.search || isFollowing || (!isBusy && (isComplete || (error && !error.passing && !hasAnswer)))) return null;
  return button(isBusy ? "Stop" : "Search on", () => (isBusy ? reader.stop() : reader.more()), { "data-key": "search" });
}

function statusLine(reader) {
  const { isFollowing, query } = reader;
  const toggle = () => (isFollowing ? reader.stop() : reader.follow());
  return h(
    "div",
    { class: "freshness", "data-key": "status" },
    h("span", { class: "quiet", role: "status", tabindex: -1, "aria-label": "Progress" }, progress(reader)),
    searchButton(reader),
    button("Refresh", () => reader.start(query)),
    button("Follow", toggle, { "aria-pressed": String(isFollowing), title: "Show new records as they come" }),
  );
}

function nothing({ isBusy, isFollowing, isComplete, lacksRecords, error, query }) {
  if (isFollowing) return empty(query.search ? "Waiting for new records that match." : "Waiting for records.");
  if (isBusy || error) return null;
  if (!isComplete) return empty(query.search ? "Nothing has matched so far." : "No record has been read so far.");
  if (lacksRecords) return empty(query.search ? "Nothing matches in what could be read." : "There are no records in what could be read.");
  return empty(query.search ? "No record matches." : "There are no records here.");
}

function pager(reader) {
  const { records, first, next, isBusy, query } = reader;
  const last = first + reader.shown.length;
  const further = query.from === "newest" ? "Older records" : "Later records";
  const goOn = () => (last < records.length ? reader.turn(1) : reader.more());
  return h(
    "p",
    { class: "pager", "data-key": "more" },
    records.length > maxShown && h("span", { class: "quiet", "data-key": "range" }, `Rows ${count(first + 1)} to ${count(last)}`),
    first > 0 && button("Previous rows", () => reader.turn(-1)),
    (next || last < records.length) && button(further, goOn, { "aria-disabled": isBusy && "true" }),
  );
}

const forbidden = (topic) =>
  h(
    "p",
    { class: "empty", role: "alert" },
    "This token may not see the records of this topic. An administrator makes one that may with ",
    command(`rivven-node access create NAME --consume ${topic} --groups GROUP`),
  );

function content(reader, partitions) {
  const { error, records } = reader;
  if (error?.status === 403) return forbidden(reader.topic);
  return [
    choicesForm(partitions),
    statusLine(reader),
    h("div", { "data-key": "notes" }, notes(reader)),
    h("div", { "data-key": "list" }, records.length ? recordList(reader) : nothing(reader)),
    records.length > 0 && !reader.hasFollowed && pager(reader),
  ];
}

// drawer returns the function that draws the view. If the element with the focus goes, its row or the status gets it.
// Other rows begin at the top, so that the user misses none.
function drawer(root, partitions) {
  let first = 0;
  return (reader) => {
    const before = root.contains(document.activeElement) && document.activeElement;
    const row = before && before.closest("ol > li")?.firstElementChild;
    patch(root, h("div", { class: "record-view" }, content(reader, partitions)));
    const top = reader.first !== first && root.querySelector("ol .record");
    first = reader.first;
    if (top) top.focus();
    else if (before && document.activeElement !== before) {
      [before, row, root.querySelector("[role=status]")].find((element) => element?.isConnected)?.focus({ preventScroll: true });
    }
  };
}

// mountRecords shows the records of a topic in an element, and returns the function that stops it. The choices of the
// user stand in the parameters of the address. partitions is optional, and only limits the field for a partition.
export function mountRecords(element, topic, { partitions } = {}) {
  const root = h("div", { class: "record-view" });
  const draw = drawer(root, partitions);
  const reader = new Reader(topic, () => draw(reader));
  let shown = null;
  const showChoices = () => {
    const choices = choicesOf(location.hash);
    if (JSON.stringify(choices) === shown) return;
    shown = JSON.stringify(choices);
    const fault = faultOf(choices);
    if (fault) reader.refuse(queryOf(choices), fault);
    else reader.start(queryOf(choices));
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
