// What a run has done, derived from its stored journal. ringactor/workflow/internal/stored describes that format, in which a field is absent
// if it is zero. Unlike a message to the run, reading it needs no admin token, and works while the run is paused.

import { get, kindPath } from "./api.js";

const itemsPerRequest = 1000;

// isRun says whether the answer about a key is that of a run.
export const isRun = (key) => Boolean(key.state?.value?.Rules && key.state.value.Phase);

export const isOpen = (run) => run.Phase === "running" || run.Phase === "parked";

export const wasCancelled = (run) => Boolean(run.Cancelled || run.CancelledBefore);

// needsUndoing says that a compensation has failed, and that no operator has given it up.
export const needsUndoing = (run) => Boolean(run.NotUndone) && !run.GivenUp;

// failureOf returns the error of a run without those of its compensations, if these are shown separately.
export const failureOf = ({ Failure: failure, NotUndone: notUndone }) => (failure && notUndone ? { ...failure, Text: failure.Text.split("\na compensation has failed, too: ")[0] } : failure);

// remarksOf returns in a few words each what the phase of a run doesn't say.
export function remarksOf(run) {
  const unread = Object.entries(run.UnreadSignals ?? {}).map(([name, n]) => `${name} (${n})`);
  return [
    wasCancelled(run) && run.Phase !== "cancelled" && (isOpen(run) ? "asked to end" : "was asked to end"),
    run.NotUndone && (run.GivenUp ? "a failed compensation was given up" : "a compensation has failed"),
    unread.length > 0 && `unread signals: ${unread.join(", ")}`,
  ];
}

// whyStillRunning explains a run that somebody may expect to have ended, and is null for any other.
export function whyStillRunning(run) {
  if (run.Phase !== "running") return null;
  if (run.Stage === "holding") return "Its compensations wait, because a step that was given up may still take effect. “Kill run” ends it without them.";
  if (!wasCancelled(run)) return null;
  if (run.Stage || !run.Seed) return "It was cancelled, and waits for its open steps. “Kill run” ends it at once."; // without a seed, no stage is stored
  return "It was cancelled, but its function goes on. “Kill run” ends it without compensations.";
}

// endOf returns when a run has ended, or null.
export const endOf = (run) => (isOpen(run) ? null : Date.parse(run.Ended));

// stepOfWork returns the number of the step that a piece of a run's pending work belongs to, or null.
export function stepOfWork({ name }) {
  const match = /^\d+\/(\d+)$/.exec(name ?? "");
  return match && Number(match[1]);
}

// readEntries returns the entries in a run's state, followed by those in one of its collections.
async function readEntries(kind, { key, collections }, collection, first = [], signal) {
  const all = [...first];
  for (let after = "", more = collections.some(({ name }) => name === collection); more; ) {
    const page = await get(kindPath(kind, ["keys", key, "items", collection], { after, limit: itemsPerRequest }), signal);
    all.push(...page.items.map((item) => item.value ?? {}));
    [after, more] = [page.items.at(-1)?.name, page.more && page.items.length > 0];
  }
  return all;
}

const versionOf = (run) => [run.Generation, run.Lifetime, run.Steps, run.Arrivals].join();

// readRun returns the answer about a key, with the run and its journal if it is one. It takes the journal from the previous answer if that
// hasn't changed.
export async function readRun(kind, id, signal, previous) {
  const key = await get(kindPath(kind, ["keys", id]), signal);
  if (!isRun(key)) return { key };
  const run = key.state.value;
  if (previous?.run && versionOf(previous.run) === versionOf(run)) return { ...previous, key, run };
  const steps = await readEntries(kind, key, "steps", run.FirstSteps, signal);
  const arrivals = await readEntries(kind, key, "arrivals", run.FirstArrivals, signal);
  return { key, run, steps: steps.slice(0, run.Steps ?? 0), arrivals: arrivals.slice(0, run.Arrivals) }; // the run may have gone on meanwhile
}

const isCancellation = (error) => error?.Reason === "cancelled";

// isAwaitedBy says whether an arrival is the signal for which a timer was the timeout. The run then cancels that timer.
const isAwaitedBy = ({ signal }, { Sort: sort, Signal: name }) => sort === "signal" && Boolean(signal) && name === signal;

// arrive notes the outcome of a step, or returns an entry for another arrival.
function arrive(run, taken, position, { Sort: sort, Step: number = 0, Steps: before = 0, AtMs: at, Signal: name, Value: value, Error: error, Attempts: attempts, LastError: lastError }) {
  const step = taken.get(number);
  if (sort !== "outcome" && sort !== "retried" && sort !== "late") return { sort, name, value, from: at, to: at, outcome: "arrived" };
  if (step && sort === "late") step.late = { value, error, at };
  else if (step && (sort === "retried" || position < step.since)) step.earlier.push({ error, at });
  else if (step) {
    const failed = Boolean(error) && !isCancellation(error);
    Object.assign(step, { to: at, value, error, attempts, lastError, outcome: failed ? "failed" : error ? "cancelled" : "done", retryable: failed && run.Phase === "failed" && !run.NotUndone && before === run.Steps });
  }
  return null;
}

// entriesOf returns the steps, the start, the signals and the cancellation of a run in their order. Each has the times from and to, of which
// the second is null while it is open. A step has no time of its own: the run has taken it when the arrival before it came.
export function entriesOf({ run, steps, arrivals }, work) {
  const entries = [];
  const taken = new Map();
  const workByName = Map.groupBy(work, (it) => it.name);
  arrivals.forEach((arrival, i) => {
    entries.push(arrive(run, taken, i, arrival));
    const until = i + 1 < arrivals.length ? (arrivals[i + 1].Steps ?? 0) : steps.length;
    for (let number = arrival.Steps ?? 0; number < Math.min(until, steps.length); number++) {
      const { Sort: sort, Name: name, Key: key, Since: since = 0, Reused: reused, Shown: input, Error: error, Policy: policy, IsSignal: isSignal } = steps[number];
      const at = arrival.AtMs;
      if (sort === "cancellation") {
        const target = taken.get(Number(name));
        if (target?.to === null && isAwaitedBy(target, arrival)) Object.assign(target, { to: at, outcome: "done" });
        else if (target) target.cancelledBy = number;
        if (target?.sort === "timer" && target.to === null) Object.assign(target, { to: at, outcome: "cancelled" }); // the others get an outcome
        continue;
      }
      if (sort === "update") { // the end of a handler, whose key is the number of its arrival
        entries.push({ number, sort, name, error, from: arrivals[Number(key)]?.AtMs ?? at, to: at, outcome: error ? "failed" : "done" });
        continue;
      }
      const shown = sort === "timer" ? { signal: input } : { input };
      const step = { number, sort, name, key, since, reused, ...shown, policy, isSignal, from: at, to: null, outcome: "open", earlier: [], work: workByName.get(`${run.Generation}/${number}`) ?? [] };
      entries.push(sort === "patch" ? { ...step, to: at, outcome: "done" } : step);
      taken.set(number, step);
    }
  });
  for (const step of taken.values()) {
    if (step.to !== null) continue;
    if (!isOpen(run)) Object.assign(step, { to: endOf(run), outcome: step.policy === "detach" ? "detached" : "abandoned" });
    else if (step.work.some((it) => it.stuck)) step.outcome = "failing";
  }
  return entries.filter(Boolean);
}
