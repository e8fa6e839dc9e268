// Pending work: reminders, messages and activities that are still to happen, and dead letters.

import { retryAllButton, workButtons } from "./actions.js";
import { get, kindPath } from "./api.js";
import { h } from "./dom.js";
import { count, duration, shortType } from "./format.js";
import { stepOfWork } from "./journal.js";
import { listed } from "./keys.js";
import { command, dotted, empty, link, pager, pageSize, payload, tabs, time } from "./parts.js";
import { readData } from "./reads.js";
import { here, parameter, runUrl } from "./routes.js";
import { addressLink, isWorkflow, keyLink } from "./shapes.js";
import { isAdmin } from "./state.js";

// The names of one piece in a place, and of all.
const places = {
  activities: ["Activity", "Activities"],
  inbox: ["Inbox", "Inbox"],
  outbox: ["Outbox", "Outbox"],
  reminders: ["Reminder", "Reminders"],
  dead_letters: ["Dead letter", "Dead letters"],
  calls: ["Unanswered call", "Calls"],
  deferred: ["Deferred request", "Deferred"],
};
const neverStuck = ["calls", "deferred"];

// workOf returns all that is pending in the answer about a key.
export const workOf = (key) => [...key.pending, ...(key.calls?.pending ?? []), ...(key.deferred?.pending ?? [])];

// progressOf says what a piece of work is waiting for.
export function progressOf(it) {
  const other = it.from ?? it.to;
  return [
    it.failures > 0 && `failed ${it.failures === 1 ? "once" : `${count(it.failures)} times`}`,
    it.state && `${it.state.replaceAll("_", " ")}${it.node ? ` on node ${it.node}` : ""}`,
    other && [it.call && "call ", it.from ? "from " : "to ", addressLink(other)],
    it.tenant && `for ${JSON.stringify(it.tenant)}`,
    it.every_ms && `every ${duration(it.every_ms)}`,
    it.cron,
    it.due && it.state !== "running" && ["due ", time(it.due)],
    it.deadline && ["deadline ", time(it.deadline)],
    it.waits_for && `waits for ${it.waits_for}`,
  ];
}

// remedy returns the buttons for a piece of work, or the command for a user who needs another token to run it.
export function remedy(kind, it) {
  if (isAdmin()) return h("div", { class: "actions" }, workButtons(kind, it));
  const verb = it.key ? "retry" : "drop";
  return it.stuck && it.place !== "outbox" && !it.waits_for && h("p", { class: "step" }, command(`rivven-node kinds ${verb} ${kind} ${it.id}`), verb === "retry" && " or drop");
}

function ownerLink(kind, it) {
  const step = isWorkflow(kind) ? stepOfWork(it) : null;
  return step === null ? keyLink(kind, it.key) : link(runUrl(kind, it.key, { step }), `${it.key}, step ${step}`);
}

function entry(kind, it, withKey) {
  const what = [`${places[it.place]?.[0] ?? it.place} `, h("code", { title: it.message.type }, shortType(it.message.type))];
  return h(
    "li",
    { class: it.stuck ? "stuck" : null, "data-key": `${it.place}/${it.id}` },
    h("p", { class: "lead" }, dotted([withKey && it.key && ownerLink(kind, it), what, it.stuck && it.place !== "dead_letters" && h("span", { class: "warning" }, "stuck")])),
    it.error && h("p", { class: "fault" }, it.error),
    h("p", { class: "quiet" }, dotted([...progressOf(it), it.since && ["since ", time(it.since)], it.name && !isWorkflow(kind) && `named ${JSON.stringify(it.name)}`, `id ${it.id}`])),
    payload(it.message),
    remedy(kind, it),
  );
}

export const workList = (kind, all, withKey) => h("ul", { class: "entries work" }, all.map((it) => entry(kind, it, withKey)));

// readWork skips the pages that are empty although others follow.
async function readWork(kind, query, signal) {
  for (let { after } = query; ; ) {
    const page = await get(kindPath(kind, ["pending"], { ...query, after }), signal);
    if (page.pending.length || !page.next) return page;
    after = page.next;
  }
}

export function pendingList(kind, stuck) {
  const query = { stuck, key: parameter("key"), place: parameter("place"), after: parameter("after"), limit: pageSize };
  const read = readData(kindPath(kind, ["pending"], query), (signal) => readWork(kind, query, signal));
  const choices = [["", "All"], ...Object.entries(places).filter(([place]) => !stuck || !neverStuck.includes(place)).map(([place, names]) => [place, names[1]])];
  const controls = tabs("Places", choices.map(([place, name]) => [here({ place, after: "" }), name, place === query.place]), "choices");
  return listed(read, controls, ({ pending, next }) => [
    query.key && h("p", { class: "quiet found" }, "Only that of ", keyLink(kind, query.key)),
    pending.length ? workList(kind, pending, true) : empty(stuck ? "Nothing is stuck here." : "Nothing is pending here."),
    pager(next),
    stuck && pending.length > 1 && query.place !== "outbox" && h("div", { class: "actions all", "data-key": "all" }, retryAllButton(kind, query)),
  ]);
}
