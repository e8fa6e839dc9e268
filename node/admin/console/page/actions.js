// What an operator can do to keys, pending work and runs. Only the role admin gets these buttons, and the node checks that again.

import { kindPath, post } from "./api.js";
import { actionButton } from "./dialog.js";
import { count, shortType } from "./format.js";
import { isOpen } from "./journal.js";
import { signalForm } from "./signals.js";
import { isAdmin } from "./state.js";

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
  reminders: ["The reminder fires now.", "The reminder is cancelled, even if it repeats."],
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

function steer(kind, run, message, effect, done, danger) {
  return offer(`${message} run`, {
    question: `${message} the run ${quoted(run)}?`,
    effect,
    danger,
    run: (_, id) => send(kind, run, message, "{}", id).then(() => `The run ${quoted(run)} ${done}.`),
  });
}

export const retryRunButton = (kind, run, effect = "It takes its failed steps again, and goes on from there.") => steer(kind, run, "Retry", effect, "is tried again");

function signalButton(kind, run) {
  return offer("Signal", {
    question: `Send a signal to the run ${quoted(run)}?`,
    effect: "The run keeps the signal until its function asks for it.",
    verb: "Send signal",
    fields: signalForm(kind),
    run: (form, id) => send(kind, run, form.get("signal"), form.get("value") || "{}", id).then(() => `The run ${quoted(run)} has the signal ${form.get("signal")}.`),
  });
}

export function runButtons(kind, id, run, retryable) {
  if (!isOpen(run)) return retryable && retryRunButton(kind, id);
  return [
    run.Phase === "parked" && retryRunButton(kind, id, "It is replayed now with the function that is deployed, and goes on if that matches."),
    signalButton(kind, id),
    !run.Cancelled && steer(kind, id, "Cancel", "Its open steps are cancelled, and it ends after its compensations. This can't be undone.", "is asked to end", true),
    steer(kind, id, "Kill", "It ends at once with its children, and runs no compensations. This can't be undone.", "has ended", true),
  ];
}
