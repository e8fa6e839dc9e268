// The page of a kind or a workflow: its figures, and the lists in which its keys are found.

import { pauseButton } from "./actions.js";
import { actorLists } from "./actors.js";
import { h } from "./dom.js";
import { measured, measures, readFigures } from "./figures.js";
import { count, latency, moment, plural, rate, sentence, size } from "./format.js";
import { indexList } from "./indexes.js";
import { hotList, keyList, lockedList, pausedList } from "./keys.js";
import { typeOf } from "./overview.js";
import { callout, dotted, empty, link, notAllowed, tabs, title } from "./parts.js";
import { pendingList } from "./pending.js";
import { clusterUrl, kindUrl, parameter } from "./routes.js";
import { runList } from "./runs.js";
import { scheduleList } from "./schedule.js";
import { hasShape, isWorkflow, readShape } from "./shapes.js";
import { kindNamed, mayReadStates } from "./state.js";

// detailsOf returns a line below each of the measures.
function detailsOf({ per_second: rates, latency: times, pending }) {
  return [
    [`${rate(rates.requests)} requests`, rates.failed_requests > 0 && `${rate(rates.failed_requests)} failed`, rates.messages > 0 && `${rate(rates.messages)} messages`, rates.reminders > 0 && `${rate(rates.reminders)} reminders`, rates.activities > 0 && `${rate(rates.activities)} attempts of activities`],
    [times.p50_us ? `median ${latency(times.p50_us)}` : "no recent requests"],
    [`${count(pending.inbox)} inbox`, `${count(pending.outbox)} outbox`, `${count(pending.activities)} ${pending.activities === 1 ? "activity" : "activities"}`],
  ];
}

function figureList(name, figures) {
  const { answer } = figures;
  const details = answer ? detailsOf(answer) : [];
  const charted = (measure, i) => {
    const { value, chart, peak, span } = measured(measure, figures);
    const scale = h("small", { class: "scale", "aria-hidden": "true" }, h("span", {}, `last ${span}`), peak && h("span", {}, `peak ${peak}`));
    return h("div", {}, h("dt", {}, measure.name), h("dd", {}, value, h("small", {}, dotted(details[i] ?? [])), chart, scale));
  };
  const line = (n, noun, query) => h("small", {}, n && query ? link(kindUrl(name, query), plural(n, noun)) : plural(n, noun));
  const stored = answer && [
    h("small", {}, dotted([size(answer.bytes), answer.items > 0 && plural(answer.items, "item")])),
    line(answer.pending.reminders, "reminder", { view: "pending", place: "reminders" }),
    line(answer.pending.dead_letters, "dead letter", { view: "stuck", place: "dead_letters" }),
  ];
  return h("dl", { class: "figures", "data-key": "figures" }, h("div", {}, h("dt", {}, isWorkflow(name) ? "Runs" : "Keys"), h("dd", {}, answer ? count(answer.keys) : "–", stored)), measures.map(charted));
}

function warnings({ answer, error }) {
  return h(
    "div",
    {},
    answer?.paused.partitions > 0 && callout("degraded", `This kind has been paused since ${moment(answer.paused.since)}. Its requests fail, and all other work waits.`),
    answer?.unanswered.length > 0 && callout("degraded", `The figures lack the partitions that did not answer: ${answer.unanswered.join(", ")}.`),
    error?.status > 0 && callout("unavailable", `The figures can't be read. ${sentence(error.message)}`),
  );
}

// viewsOf returns the lists of a kind by their parameter, each with its name and its function.
function viewsOf(name) {
  const ofRuns = { runs: ["Runs", runList], schedules: ["Schedules", scheduleList] };
  return {
    ...(isWorkflow(name) ? { ...ofRuns, keys: ["By id", keyList] } : { keys: ["Keys", keyList] }),
    ...(!hasShape(name) && ofRuns),
    index: ["By index", indexList],
    stuck: ["Stuck", (kind) => pendingList(kind, true)],
    pending: ["Pending", (kind) => pendingList(kind, false)],
    hot: ["Hottest", hotList],
    paused: ["Paused", pausedList],
    locked: ["Locked", lockedList],
  };
}

function lists(name) {
  const { answer, error } = readShape(name);
  if (!answer && !error) return empty("Reading…");
  const views = viewsOf(name);
  const current = Object.hasOwn(views, parameter("view")) ? parameter("view") : Object.keys(views)[0];
  const [label, list] = views[current];
  return [
    !answer && h("p", { class: "quiet", "data-key": "shape" }, "It is unknown whether this kind is a workflow, which has runs and schedules."),
    tabs("Lists", Object.entries(views).map(([view, [text]]) => [kindUrl(name, { view }), text, view === current])),
    h("section", { class: "list", tabindex: -1, "aria-label": label, "data-key": current }, mayReadStates() ? list(name) : notAllowed()),
  ];
}

export function kindPage(name) {
  const kind = kindNamed(name);
  const about = dotted([typeOf(kind), link(clusterUrl({ kind: name }), plural(kind.partitions, "partition")), plural(kind.replication_factor, "replica"), kind.splitting > 0 && `${plural(kind.splitting, "split")} under way`]);
  if (kind.type === "machine") return h("div", {}, title({ name, about }), empty("The console can't look into a state machine."));
  if (kind.type !== "durable") return h("div", {}, title({ name, about }), actorLists(name));
  const figures = readFigures(name);
  const actions = figures.answer && pauseButton(name, "", figures.answer.paused.partitions > 0);
  return h("div", {}, title({ name, about, actions }), warnings(figures), figureList(name, figures), lists(name));
}
