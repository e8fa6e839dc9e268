// The schedules of a workflow, each of which is one of its keys. ringactor/internal/values/schedulepolicy describes their state.

import { scheduleButtons } from "./actions.js";
import { kindPath } from "./api.js";
import { h } from "./dom.js";
import { count, duration, plural } from "./format.js";
import { listed } from "./keys.js";
import { callout, dotted, empty, link, pager, pageSize, section, table, time } from "./parts.js";
import { readData } from "./reads.js";
import { keyUrl, parameter, runUrl } from "./routes.js";
import { phaseBadge } from "./runs.js";
import { isWorkflow, readShape } from "./shapes.js";
import { errorText } from "./timeline.js";

const overlaps = new Map([
  ["skip", "skips times while a run is open"],
  ["queue", "queues times while a run is open"],
  ["latest", "keeps the latest time while a run is open"],
  ["cancel", "cancels the open run when a time is due"],
]);

const policyOf = ({ Overlap: overlap, Missed: missed, MaxDelay: nanoseconds } = {}) => [
  overlaps.get(overlap) ?? "runs may overlap",
  missed === "all" && "makes up for all missed times",
  nanoseconds && `starts at most ${duration(Number(JSON.stringify(nanoseconds)) / 1e6)} late`, // a large number is kept as raw JSON
];

// scheduleLink is for a run whose id has the form that a schedule gives it.
export function scheduleLink(kind, id) {
  const [, name] = /^(.+)\/\d{4}-\d\d-\d\dT\d\d:\d\d(:[\d.]+)?Z$/s.exec(id) ?? [];
  return name && link(keyUrl(kind, name), "Schedule");
}

function listRow(kind, { key, state: stored }) {
  const { Cron: cron, Timetable: { Paused: paused, Next: next, Open: open = [], Waiting: waiting = [], Recent: recent = [], Skips: skips = [] } = {} } = stored?.value ?? {};
  const skipped = skips.reduce((sum, { Count: times = 0 }) => sum + times, 0);
  const last = recent.at(-1);
  return [key, [link(keyUrl(kind, key), key), h("code", {}, cron), paused ? "paused" : next && time(next), last ? link(runUrl(kind, last.ID), phaseBadge(last.Phase)) : "–", count(open.length), count(waiting.length), count(skipped)]];
}

export function scheduleList(kind) {
  const page = readData(kindPath(kind, ["indexes", "schedule", "entries"], { after: parameter("after"), limit: pageSize }));
  const columns = ["Schedule", "Times", "Next", ["Last run", "optional"], ...["Open", "Waiting", "Skipped"].map((name) => [name, "number optional"])];
  return listed(page, null, ({ entries, next }) => [entries.length ? table(columns, entries.map((entry) => listRow(kind, entry))) : empty("This workflow has no schedules."), pager(next)]);
}

// The times are in UTC, as in the ids of runs.
const skipRow = ({ First: first, Last: last, Count: times, Reason: reason }, i) => [i, [[first, first !== last && h("div", {}, `to ${last}`)], count(times ?? 0), reason]];

function runTable(kind, name, { Open: open = [], Recent: recent = [] }) {
  const runs = [...recent, ...open.map(({ At: at }) => ({ ID: `${name}/${at}` }))].reverse();
  const row = ({ ID: id, Phase: phase, Error: error }, i) => [i, [link(runUrl(kind, id), id.slice(name.length + 1)), [phase ? phaseBadge(phase) : "open", phase === "failed" && h("div", { class: "fault" }, errorText(error))]]];
  return runs.length > 0 && table(["Run", "Outcome"], runs.map(row));
}

// scheduleSection returns null for any other key.
export function scheduleSection(kind, key) {
  const { Cron: cron, Timetable: timetable } = key.state?.value ?? {};
  if (!cron && !timetable) return null;
  readShape(kind);
  if (!isWorkflow(kind)) return null;
  const { Policy: policy, Paused: paused, Note: note, Next: next, Waiting: waiting = [], Skips: skips = [] } = timetable ?? {};
  return section(
    "Schedule",
    h("p", { class: "quiet" }, cron ? dotted([h("code", {}, cron), next && ["next due ", time(next)], ...policyOf(policy)]) : "The schedule was removed."),
    cron && h("div", { class: "actions" }, scheduleButtons(kind, key.key, paused, skips.at(-1))),
    paused && callout("degraded", h("p", {}, h("strong", {}, "The schedule is paused, and skips its times. "), note)),
    waiting.length > 0 && h("p", {}, `Waiting to start: ${plural(waiting.length, "time")}, beginning with ${waiting[0].At}.`),
    runTable(kind, key.key, timetable ?? {}),
    skips.length ? table(["Skipped", ["Times", "number"], "Reason"], skips.map(skipRow).reverse()) : empty("It has recorded no skips."),
  );
}
