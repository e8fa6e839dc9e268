// The steps of a run, each with a bar from when it was taken to when it ended.

import { retryRunButton } from "./actions.js";
import { h, s } from "./dom.js";
import { duration, plural, shortType } from "./format.js";
import { endOf } from "./journal.js";
import { dotted, folded, link, payload, symbol, time } from "./parts.js";
import { progressOf, remedy } from "./pending.js";
import { here, keyUrl, parameter, runUrl } from "./routes.js";
import { state } from "./state.js";

const maxEntries = 100; // at the end of a long run; of the earlier ones, only those that went wrong or are open are shown

const symbols = { done: "healthy", failed: "unavailable", failing: "degraded", open: "open", cancelled: "neutral", abandoned: "neutral", detached: "neutral", arrived: "arrival" };
const labels = { start: "Start", cancel: "Cancellation", timer: "Timer", wait: "Wait" };
const markers = new Map([["$retry", "Retry of the compensations"], ["$continue", "Time to continue"], ["$started", "Start of the child"]]); // steps that the runtime records

export const errorText = ({ Reason: reason, Text: text }) => [reason, text].filter(Boolean).join(": ");

// nameOf returns what the app calls a step. That of a transaction has the names of all its messages.
export const nameOf = ({ sort, name = "", signal }) => (signal ? `Wait for the signal ${signal}` : labels[sort]) ?? markers.get(name) ?? (sort === "activity" || sort === "call" ? name.split("+").map(shortType).join(" + ") : name);

// receiverOf links to the key of a call or the run of a child. The name of a method has that of its kind, in the form of an identifier.
function receiverOf({ sort, name, key }) {
  if (sort === "child") return link(runUrl(name, key), key);
  const kind = !name.includes("+") && state.status.kinds.find((k) => k.name.replace(/^\d/, "_$&").replaceAll("-", "_") === name.split(".")[1]);
  return kind ? [kind.name, " ", link(keyUrl(kind.name, key), key)] : key;
}

function bar({ from, to }, { start, end }) {
  const x = (at) => `${Math.min(100, Math.max(0, (100 * (at - start)) / (end - start))).toFixed(2)}%`;
  return s("svg", { class: "span", "aria-hidden": "true" }, s("line", { class: "track", x1: 0, x2: "100%", y1: "50%", y2: "50%" }), s("line", { x1: x(from), x2: x(to ?? end), y1: "50%", y2: "50%" }));
}

function workDetails(kind, it) {
  return [it.error && h("p", { class: "fault" }, it.error), h("p", { class: "quiet" }, dotted(progressOf(it))), it.stuck && [it.place !== "activities" && payload(it.message), remedy(kind, it)]];
}

function valueOf({ value = {} }) {
  const json = JSON.stringify(value);
  return json !== "{}" && folded(json);
}

const labelled = (label, content) => content && h("div", { class: "value" }, h("span", { class: "quiet" }, label), h("div", {}, content));

// The journal has only the beginning of an input, but an open activity has all of it.
function inputOf({ input, work = [] }) {
  const activity = work.find(({ place }) => place === "activities");
  return activity ? payload(activity.message).findLast(Boolean) : input && folded(input);
}

// lateDetails is for an outcome that came after the run had given the step up.
const lateDetails = (late) => [h("p", { class: "quiet" }, late.error ? "It ended at " : "It succeeded after all, at ", time(late.at), late.error && ` with ${errorText(late.error)}`), valueOf(late)];

function details(kind, id, entry) {
  return h(
    "div",
    { class: "details" },
    labelled("Input", inputOf(entry)),
    entry.earlier?.map(({ error, at }) => h("p", { class: "quiet" }, error ? "Retried after it failed at " : "Rewound after it succeeded at ", time(at), error && ` with ${errorText(error)}`)),
    entry.attempts && h("p", { class: "quiet" }, `${plural(entry.attempts, "earlier attempt")} failed: ${entry.lastError ?? ""}`),
    entry.outcome === "failed" && h("p", { class: "fault" }, errorText(entry.error)),
    entry.outcome === "cancelled" && entry.error && h("p", { class: "quiet" }, entry.error.Text),
    entry.number === undefined ? valueOf(entry) : labelled("Result", valueOf(entry)),
    entry.error && entry.late && lateDetails(entry.late),
    entry.reused && h("p", { class: "quiet" }, "This run existed already, so the step did no new work."),
    entry.to === null && entry.work.map((it) => workDetails(kind, it)),
    entry.retryable && h("div", { class: "actions" }, retryRunButton(kind, id)),
  );
}

function row(kind, id, entry, position, scale) {
  const { number, sort, outcome, from, to } = entry;
  const isStep = number !== undefined;
  const about = dotted([isStep ? `step ${number}` : time(from), !labels[sort] && !markers.has(entry.name) && (entry.isSignal ? "signal" : sort), entry.signal && "with a timeout", sort === "wait" && `until step ${entry.name} has stopped`, entry.key && receiverOf(entry), entry.cancelledBy && `cancelled by step ${entry.cancelledBy}`]);
  const label = `${isStep ? `Step ${number}, ` : ""}${nameOf(entry)}, ${outcome}`;
  return h(
    "li",
    { class: outcome, "data-key": position, "data-step": number, "data-target": isStep && parameter("step") === String(number), tabindex: -1, "aria-label": label },
    symbol(symbols[outcome]),
    h("p", { class: "what" }, h("strong", {}, nameOf(entry)), h("small", {}, about)),
    bar(entry, scale),
    h("p", { class: "took number", title: new Date(from).toISOString() }, isStep && [duration((to ?? scale.end) - from), h("small", {}, outcome)]),
    details(kind, id, entry),
  );
}

// timeline takes the time at which the run was read.
export function timeline(kind, id, run, entries, now) {
  const start = entries[0]?.from ?? now;
  const scale = { start, end: Math.max(start + 1, endOf(run) ?? now, ...entries.map(({ from, to }) => to ?? from)) };
  const matters = ({ outcome, number, late }, i) => parameter("all") || late || i === 0 || i >= entries.length - maxEntries || ["failed", "failing", "open"].includes(outcome) || String(number) === parameter("step");
  const rows = entries.map((entry, i) => matters(entry, i) && row(kind, id, entry, i, scale)).filter(Boolean);
  return [
    rows.length < entries.length && h("p", { class: "quiet" }, `${plural(entries.length - rows.length, "earlier row")} without a failure are left out. `, link(here({ all: true }), "Show all")),
    h("p", { class: "ruler", "aria-hidden": "true", "data-key": "ruler" }, h("span", {}, h("span", {}, "0"), h("span", {}, duration((scale.end - start) / 2)), h("span", {}, duration(scale.end - start)))),
    h("ol", { class: "timeline", "data-key": "timeline" }, rows),
  ];
}
