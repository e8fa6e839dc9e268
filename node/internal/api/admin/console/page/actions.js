// What an operator can do to keys, pending work and runs. Only the role admin gets these buttons, and the node checks that again.

import { attempt, get, kindPath, post } from "./api.js";
import { actionButton } from "./dialog.js";
import { count, plural, shortType } from "./format.js";
import { isOpen, needsUndoing, wasCancelled, whyStillRunning } from "./journal.js";
import { field } from "./parts.js";
import { signalForm } from "./signals.js";
import { isAdmin } from "./state.js";

const maxNoticed = 80; // characters of a signal's value in a notice

const offer = (text, action, attributes) => isAdmin() && actionButton(text, { verb: text, ...action }, attributes);
const quoted = (key) => `“${key}”`;

// pauseButton is for a key, or for the whole kind if the key is empty.
export function pauseButton(kind, key, paused) {
  const what = key ? `${kind} ${quoted(key)}` : `all of ${kind}`;
  return offer(paused ? "Resume" : "Pause", {
    question: `${paused ? "Resume" : "Pause"} ${what}?`,
    effect: paused ? "Requests succeed again, and the work that has waited goes on." : "Requests fail, and messages, reminders and activities wait until you resume it. Nothing is lost.",
    async run() {
      const answer = await post(kindPath(kind, [paused ? "resume" : "pause"], key ? { key } : { all: true }));
      return paused && answer.paused ? "The key stays paused with its kind." : `${paused ? "Resumed" : "Paused"} ${what}.`;
    },
  });
}

// What a retry and a drop do in each place. A message in the outbox may have arrived already, so it allows neither.
const effects = {
  activities: ["The activity starts now, with the same id.", "Its key receives a failure. Earlier attempts may have had effects."],
  inbox: ["The message is handled now.", "The message is never handled, and the next one gets its turn. If it is a call, the caller receives a failure."],
  reminders: ["The reminder fires now.", "The reminder is cancelled, even if it repeats. Only a workflow's schedule sets it again."],
  dead_letters: ["The message is queued again, after the others between the same keys.", "The message is forgotten."],
  calls: [null, "The key receives a failure. The call may still take effect, but its answer is dropped."],
  deferred: [null, "The request is rejected. If it is a call, the caller receives a failure."],
};

export function workButtons(kind, it) {
  const [retry, drop] = effects[it.place] ?? [];
  const what = `${shortType(it.message.type)}${it.key ? ` of ${quoted(it.key)}` : ""}`;
  const resolve = (verb, effect, done) => offer(verb, {
    question: `${verb} ${what}?`,
    effect,
    danger: verb === "Drop",
    async run() {
      const answer = await post(kindPath(kind, ["pending", verb.toLowerCase()], { id: it.id }));
      return answer.count ? `${done} ${what}.` : "It is no longer pending.";
    },
  }, { "aria-label": `${verb} ${what}` });
  return [retry && it.stuck && it.key && !it.waits_for ? resolve("Retry", retry, "Retried") : null, drop && resolve("Drop", `${drop} This can't be undone.`, "Dropped")];
}

export function retryAllButton(kind, { key, place }) {
  return offer("Retry all", {
    question: `Retry all that is stuck in ${place ? `the ${place.replace("_", " ")} of ` : ""}${kind}${key ? ` ${quoted(key)}` : ""}?`,
    effect: "It is all tried again now, including what is on other pages of this list.",
    async run() {
      let total = 0;
      let after = "";
      do {
        const page = await post(kindPath(kind, ["pending", "retry"], { key, place, all: !key && !place, after }));
        [total, after] = [total + page.count, page.next];
      } while (after);
      return `Retried ${count(total)}.`;
    },
  });
}

const send = (kind, run, message, body, id) => post(kindPath(kind, ["keys", run, message]), { body, id });

// outcomeOf says what a command has done, by the state of the run after it.
function outcomeOf(message, run) {
  if (!run?.Phase) return "has accepted the command, but its state is unknown.";
  if (message === "Kill" && run.Phase === "killed") return "has ended.";
  if (message === "Kill" && run.GivenUp) return "has given up its failed compensation.";
  if (message === "Kill" || (message === "Cancel" && !wasCancelled(run))) return isOpen(run) ? `is ${run.Phase}.` : `had already ended as ${run.Phase}.`;
  const done = message === "Cancel" ? "is asked to end" : "is tried again";
  if (run.Phase === "parked") return `${done}, but is parked.`;
  return isOpen(run) ? `${done}. ${whyStillRunning(run) ?? ""}` : `${done}, and has ended as ${run.Phase}.`;
}

function steer(kind, run, message, effect, danger) {
  return offer(`${message} run`, {
    question: `${message} the run ${quoted(run)}?`,
    effect,
    danger,
    async run(_, id) {
      await send(kind, run, message, "{}", id);
      const { answer } = await attempt(() => get(kindPath(kind, ["keys", run])));
      return `The run ${quoted(run)} ${outcomeOf(message, answer?.state?.value)}`;
    },
  });
}

export const retryRunButton = (kind, run, effect = "It takes its failed steps again, and goes on from there.") => steer(kind, run, "Retry", effect);

function signalButton(kind, run) {
  return offer("Signal", {
    question: `Send a signal to the run ${quoted(run)}?`,
    effect: "The run keeps the signal until its function asks for it.",
    verb: "Send signal",
    fields: signalForm(kind),
    async run(form, id) {
      const value = form.get("value") || "{}";
      await send(kind, run, form.get("signal"), value, id);
      const text = value.replace(/\s+/g, " ");
      const shown = text.length > maxNoticed ? `${text.slice(0, maxNoticed)}…` : text;
      return `The run ${quoted(run)} has the signal ${form.get("signal")}${value === "{}" ? "" : ` with the value ${shown}`}.`;
    },
  });
}

export function runButtons(kind, id, run, retryable) {
  if (run.NotUndone) {
    return [
      run.Failure && retryRunButton(kind, id, run.NotUndone.Reason === "shed" ? undefined : "It repeats the compensations that have failed."),
      needsUndoing(run) && steer(kind, id, "Kill", "Its failed compensation is given up and no longer reported. What that should have undone stays in effect.", true),
    ];
  }
  if (!isOpen(run)) return retryable && retryRunButton(kind, id);
  return [
    run.Phase === "parked" && retryRunButton(kind, id, "It is replayed now with the function that is deployed, and goes on if that matches. Work that was purged or dropped is taken up again."),
    signalButton(kind, id),
    !run.Cancelled && steer(kind, id, "Cancel", "Its open steps are cancelled, and it ends after its compensations, unless its function ignores that. This can't be undone.", true),
    steer(kind, id, "Kill", "It ends at once with its children, and runs no compensations. This can't be undone.", true),
  ];
}

// scheduleButtons proposes the times of a skip, if there is one, for a backfill.
export function scheduleButtons(kind, name, paused, skip) {
  const what = `schedule ${quoted(name)}`;
  const order = (verb, effect, done, fields) => offer(`${verb} schedule`, {
    question: `${verb} the ${what}?`,
    effect,
    fields,
    run: async (form, id) => `The ${what} ${done(await send(kind, name, "go.workflow.runtime.Schedule", JSON.stringify({ Do: verb.toLowerCase(), ...Object.fromEntries(form) }), id))}.`,
  });
  const bounds = () => ["First", "Last"].map((end) => field(`${end} time`, end, skip?.[end] ?? "", { required: true, placeholder: "2026-03-01T02:00:00Z" }));
  return [
    paused ? order("Resume", "It starts runs again. The times of the pause stay skipped.", () => "is active") : order("Pause", "It skips its times until you resume it. Open runs go on.", () => "is paused", () => field("Note", "Note", "")),
    order("Trigger", "It starts one extra run, as soon as its policy allows.", ({ ID: id }) => `will start the run ${quoted(id)}`),
    order("Backfill", "Each of these times gets a run, unless it has one. A time whose run has expired runs again.", ({ Count: times = 0 }) => `will start the missing runs of ${plural(times, "time")}`, bounds),
  ];
}
