// A schedule, which is a key of its workflow. ringactor/workflow/schedule.go describes its state.

import { h } from "./dom.js";
import { count } from "./format.js";
import { dotted, empty, link, section, table, time } from "./parts.js";
import { keyUrl } from "./routes.js";
import { isWorkflow, readShape } from "./shapes.js";

// scheduleLink is for a run whose id has the form that a schedule gives it.
export function scheduleLink(kind, id) {
  const [, name] = /^(.+)\/\d{4}-\d\d-\d\dT\d\d:\d\dZ$/s.exec(id) ?? [];
  return name && link(keyUrl(kind, name), "Schedule");
}

// The times are in UTC, as in the ids of runs.
const skipRow = ({ First: first, Last: last, Count: times, Reason: reason }, i) => [i, [[first, first !== last && h("div", {}, `to ${last}`)], count(times ?? 0), reason]];

// scheduleSection returns null for any other key.
export function scheduleSection(kind, key) {
  const { Cron: cron, Timetable: timetable } = key.state?.value ?? {};
  if (!cron && !timetable) return null;
  readShape(kind);
  if (!isWorkflow(kind)) return null;
  const skips = timetable?.Skips ?? [];
  return section(
    "Schedule",
    h("p", { class: "quiet" }, cron ? dotted([h("code", {}, cron), timetable?.Next && ["next due ", time(timetable.Next)]]) : "The schedule was removed."),
    skips.length ? table(["Skipped", ["Times", "number"], "Reason"], skips.map(skipRow).reverse()) : empty("It has recorded no skips."),
  );
}
