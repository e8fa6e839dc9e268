// Following a log. One cursor goes forward through all partitions, and the newest record is the first row.

import { count } from "./format.js";
import { maxShown, pageSize, pause, placeOf } from "./records-reader.js";
import { state } from "./state.js";

const followPause = 1_000;
const longWait = 5_000;
const shortWait = 200; // while something else has to be asked for in each round
const auditedFollowing = 300_000; // each request is a line in the audit stream
const maxChecks = 8; // partitions whose open transactions are read again in one round

const leftOutIn = (skipped = []) => skipped.filter((gap) => gap.unavailable && !gap.waiting).map((gap) => gap.partition);
const openRecords = (reader) => reader.records.filter((record) => record.transaction === "open");

// add takes records in any order. Those that are shown already stay as they are.
function add(reader, records) {
  const known = new Set(reader.records.map(placeOf));
  const isNewer = (a, b) => (a.partition === b.partition ? b.offset - a.offset : Date.parse(b.time) - Date.parse(a.time));
  const all = [...records.filter((record) => !known.has(placeOf(record))), ...reader.records].sort(isNewer);
  if (all.length > maxShown) reader.remarks.add(`Only the newest ${count(maxShown)} rows are kept.`);
  reader.records = all.slice(0, maxShown);
}

// begin returns the cursor after the newest record. Without a search, the view also shows the newest page.
async function begin(reader, signal) {
  const { partition, search } = reader.query;
  const page = await reader.ask({ partition, search, limit: pageSize, ...(search ? { from: "end", wait_ms: 1 } : { from: "newest" }) }, signal);
  if (!page) return null;
  reader.records = page.records;
  reader.remaining = 0;
  return search ? page.next : page.newer;
}

async function advance(reader, cursor, wait, signal) {
  const page = await reader.ask({ cursor, search: reader.query.search, wait_ms: wait, limit: maxShown }, signal);
  if (page) add(reader, page.records);
  return page?.next;
}

// rejoin returns a cursor that has the partitions which have come back, or the old cursor if none has. The new cursor is
// made first, so that the last page of the old one and the newest page of each returned partition leave no gap before it.
async function rejoin(reader, cursor, signal) {
  const { search } = reader.query;
  const before = leftOutIn(reader.skipped);
  const { answer: end } = await reader.request({ from: "end", search, wait_ms: 1 }, signal);
  const still = leftOutIn(end?.skipped);
  if (!end || signal.aborted || still.length === before.length || still.some((p) => !before.includes(p))) return cursor;
  const missed = end.records;
  for (const partition of before.filter((p) => !still.includes(p))) {
    const { answer } = await reader.request({ from: "newest", partition, search, limit: pageSize }, signal);
    if (!answer || signal.aborted) return cursor;
    if (answer.next) reader.remarks.add(`Partition ${partition} is back. Of what it had stored until then, only the newest part was read.`);
    missed.push(...answer.records);
  }
  do {
    cursor = await advance(reader, cursor, 1, signal);
  } while (cursor && reader.remaining);
  if (!cursor) return null;
  add(reader, missed);
  reader.note(end.skipped ?? [], true);
  return end.next;
}

// settle reads the records of open transactions again, so that their rows show how these end.
async function settle(reader, round, signal) {
  const partitions = [...Map.groupBy(openRecords(reader), (record) => record.partition)];
  for (let i = 0; i < Math.min(maxChecks, partitions.length); i++) {
    const [partition, open] = partitions[(round * maxChecks + i) % partitions.length];
    const offsets = open.map((record) => record.offset);
    // A page may end early, so the rounds begin at different rows.
    const offset = round % 2 ? offsets[(round >> 1) % offsets.length] : Math.min(...offsets);
    const limit = Math.min(maxShown, Math.max(...offsets) - offset + 1);
    const { answer } = await reader.request({ partition, offset, limit, search: reader.query.search }, signal);
    if (signal.aborted) return;
    const fates = new Map(answer?.records.map((record) => [record.offset, record.transaction]));
    for (const record of open) record.transaction = fates.get(record.offset) ?? record.transaction;
  }
}

// followLog returns when the signal is aborted, after an error that won't pass, or when its time is over.
export async function followLog(reader, signal) {
  const until = state.sender?.audited ? Date.now() + auditedFollowing : Infinity;
  let cursor = await begin(reader, signal);
  for (let round = 0; cursor && !signal.aborted; round++) {
    reader.draw();
    if (!reader.remaining) await pause(followPause);
    if (signal.aborted) return;
    if (Date.now() >= until) {
      reader.remarks.add("Following has stopped after five minutes, because each request is written to the audit file.");
      return;
    }
    if (reader.remaining > maxShown && !reader.query.search) {
      reader.remarks.add("The topic has grown faster than the page can follow, so it has skipped to the newest records.");
      cursor = await begin(reader, signal);
      continue;
    }
    if (leftOutIn(reader.skipped).length) cursor = await rejoin(reader, cursor, signal);
    await settle(reader, round, signal);
    const hasOtherWork = leftOutIn(reader.skipped).length || openRecords(reader).length;
    if (cursor) cursor = await advance(reader, cursor, hasOtherWork ? shortWait : longWait, signal);
  }
}
