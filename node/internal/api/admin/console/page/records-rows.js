// The list of records. Each row opens to show its key, headers and value.

import { h } from "./dom.js";
import { clock, moment, sentence, size } from "./format.js";
import { button, dotted, link } from "./parts.js";
import { asName, download, inBlock, inLine, partOf } from "./records-bytes.js";
import { placeOf } from "./records-reader.js";
import { here } from "./routes.js";

const maxHeaders = 1_000;

const fates = {
  open: ["open transaction", "Its transaction was still open when it was read, so consumers of committed records wait here."],
  aborted: ["aborted", "Its transaction was aborted, so consumers of committed records never get it."],
  lost: ["lost transaction", "Nobody knows how its transaction ended, so consumers of committed records wait here."],
};

const marks = ({ tombstone, transaction }) => [
  tombstone && h("span", { class: "record-mark" }, "tombstone"),
  fates[transaction] && h("span", { class: `record-mark ${transaction}` }, fates[transaction][0]),
];

const entry = (name, ...content) => h("div", {}, h("dt", {}, name), h("dd", {}, content));

// A header is short as a rule, and then needs no block of its own.
const inHeader = (part, label) => (part?.length > 60 ? inBlock(part, label) : h("code", {}, asName(part)));

function headerList(headers) {
  const item = (header) => h("li", {}, inHeader(partOf(header, "key"), "Name"), " = ", inHeader(partOf(header, "value"), "Header"));
  const rest = headers.length - maxHeaders;
  return h("ul", {}, headers.slice(0, maxHeaders).map(item), rest > 0 && h("li", { class: "quiet" }, `and ${rest} more`));
}

function details(reader, record) {
  const { partition, offset, time, produced_at: producedAt, headers, transaction, cut, fault } = record;
  const value = partOf(record, "value");
  const address = here({ start: "offset", offset, partition, time: "", contains: "", within: "", exact: "" });
  const save = () => download(value, `${reader.topic}-${partition}-${offset}`);
  return h(
    "div",
    { class: "opened" },
    h(
      "dl",
      {},
      entry("Key", inHeader(partOf(record, "key"), "Key")),
      headers && entry("Headers", headerList(headers)),
      entry("Value", inBlock(value, "Value")),
      entry("Time", dotted([`stored ${time}`, producedAt && `produced ${producedAt}`])),
      transaction && entry("Transaction", fates[transaction]?.[1] ?? "It was committed."),
    ),
    h(
      "p",
      { class: "actions" },
      cut && h("span", { class: "warning" }, "This is only the beginning."),
      cut && button(`Show all (${size(record.value_size)})`, () => reader.complete(record)),
      !cut && value !== null && button("Download the value", save),
      link(address, "Read on from here"),
    ),
    fault && h("p", { class: "fault", role: "alert" }, sentence(fault)),
  );
}

function row(reader, record) {
  const isOpen = reader.opened.has(placeOf(record));
  const when = moment(record.time);
  return h(
    "li",
    { "data-key": placeOf(record), class: record.transaction === "aborted" && "is-aborted" },
    h(
      "button",
      { type: "button", class: "record", "aria-expanded": String(isOpen), onclick: () => reader.toggle(record) },
      h("time", { datetime: record.time, title: record.time, class: when !== clock(record.time) && "dated" }, when),
      h("span", { class: "place" }, h("span", { class: "quiet" }, `${record.partition} / `), String(record.offset)),
      h("code", { class: "record-key" }, asName(partOf(record, "key"))),
      h("span", { class: "record-value" }, marks(record), !record.tombstone && h("code", {}, inLine(partOf(record, "value")))),
      h("span", { class: "number quiet" }, size(record.value_size)),
    ),
    isOpen && details(reader, record),
  );
}

export function recordList(reader) {
  const columns = ["Time", "Partition / offset", "Key", "Value", "Size"];
  return [
    h("div", { class: "record heads", "aria-hidden": "true" }, columns.map((name) => h("span", {}, name))),
    h("ol", { "aria-label": "Records" }, reader.shown.map((record) => row(reader, record))),
  ];
}
