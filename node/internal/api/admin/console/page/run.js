// The page of a run: where it stands, and how it got there.

import { runButtons } from "./actions.js";
import { h } from "./dom.js";
import { duration, sentence } from "./format.js";
import { endOf, entriesOf, failureOf, isOpen, needsUndoing, readRun, remarksOf, stepOfWork, whyStillRunning } from "./journal.js";
import { ownPauseButton, restraints } from "./key.js";
import { callout, dotted, empty, freshness, link, notAllowed, payload, section, shown, time, title } from "./parts.js";
import { workList, workOf } from "./pending.js";
import { readData } from "./reads.js";
import { rewindButton, rewindsSection } from "./rewind.js";
import { here, keyUrl, kindUrl } from "./routes.js";
import { attributeLinks, phaseBadge } from "./runs.js";
import { scheduleLink, scheduleSection } from "./schedule.js";
import { addressLink, readShape } from "./shapes.js";
import { kindNamed, mayReadStates } from "./state.js";
import { errorText, nameOf, timeline } from "./timeline.js";

// parentLink leads to the run or the actor that has started a run.
function parentLink({ Parent: parent = "" }) {
  const [, kind, key] = /^([^/]+)\/(.+)$/s.exec(parent) ?? [];
  if (kindNamed(kind)) readShape(kind);
  return kind && ["started by ", addressLink({ kind, key })];
}

function traceOf({ Trace: trace = "" }) {
  const [, id] = /^00-(\w{32})-/.exec(trace) ?? [];
  return id && ["trace ", h("code", {}, id)];
}

function about(kind, id, run) {
  const end = endOf(run);
  return dotted([
    phaseBadge(run.Phase),
    ...remarksOf(run),
    !end && run.Status, // what the app has last said would contradict the end
    ["started ", time(run.Started)],
    end && `took ${duration(end - Date.parse(run.Started))}`,
    `version ${run.Version}`,
    ...attributeLinks(kind, run.Attributes),
    parentLink(run),
    traceOf(run),
    scheduleLink(kind, id),
    link(keyUrl(kind, id), "State and history"),
  ]);
}

const stepLink = (step) => link(here({ step: step.number }), `Step ${step.number}, ${nameOf(step)}`);

// shedEffect is for a run that a rewind has left with an effect that nothing has undone. The run may have completed.
function shedEffect(run) {
  return callout(
    "unavailable",
    run.Failure && h("p", {}, h("strong", {}, "The run has failed: "), errorText(run.Failure)),
    h("p", {}, h("strong", {}, "A compensation is owed: "), run.NotUndone.Text),
    h("p", {}, run.GivenUp ? "An operator has given it up." : "Undo the effect by hand, and then choose “Kill run”. The run is kept until then."),
  );
}

function failedCompensation(run, entries) {
  if (run.NotUndone.Reason === "shed") return shedEffect(run);
  const step = entries.findLast(({ error }) => error && errorText(error) === errorText(run.NotUndone));
  return callout(
    "unavailable",
    h("p", {}, h("strong", {}, "The run has failed: "), errorText(failureOf(run))),
    h("p", {}, h("strong", {}, "A compensation has failed: "), errorText(run.NotUndone), step && [" (", stepLink(step), ")"]),
    h("p", {}, run.GivenUp ? "An operator has given it up." : "“Retry run” repeats it, and “Kill run” gives it up. The run is kept until then."),
  );
}

// trouble says what has gone wrong, and links to the step.
function trouble(run, entries) {
  const failing = entries.find(({ outcome }) => outcome === "failing");
  if (run.Problem) return callout("degraded", h("p", {}, h("strong", {}, "The run is parked: "), run.Problem));
  if (failing) return callout("degraded", stepLink(failing), ", is stuck. The run waits for it.");
  if (run.NotUndone) return failedCompensation(run, entries);
  if (run.Phase !== "failed") return null;
  const failed = entries.findLast(({ outcome, error }) => outcome === "failed" && error.Reason === run.Failure.Reason);
  const final = failed && !entries.some(({ retryable }) => retryable);
  return callout(
    "unavailable",
    h("p", {}, h("strong", {}, "The run has failed: "), errorText(run.Failure)),
    failed && h("p", {}, stepLink(failed), ", failed.", final && " The run can't be retried, because it has taken further steps since, such as compensations.", final && failed.sort === "activity" && " You may be able to rewind it."),
  );
}

function content(kind, id, { key, run }, entries, at) {
  if (!run) return [scheduleSection(kind, key), empty("This key is no run. ", link(keyUrl(kind, id), "Show it as a key"))];
  if (run.Phase === "erased") return empty("This run was erased. Its id stays taken until its retention ends.");
  const isReport = (it) => needsUndoing(run) && it.message.type?.endsWith(".Resume"); // retrying that message would mend nothing
  const delay = whyStillRunning(run);
  const otherWork = workOf(key).filter((it) => it.stuck && !isReport(it) && !entries.some((entry) => entry.to === null && entry.number === stepOfWork(it)));
  return [
    h("div", {}, restraints(kind, key), trouble(run, entries), delay && callout("degraded", h("p", {}, h("strong", {}, "The run hasn't ended. "), delay))),
    run.Stack && section("Stack", h("pre", {}, run.Stack)),
    run.Notes && section("Notes", h("ul", { class: "entries" }, run.Notes.map((note) => h("li", {}, sentence(note))))),
    run.Result !== undefined && section("Result", payload({ value: run.Result })),
    section("Steps", timeline(kind, id, run, entries, at)),
    rewindsSection(run),
    otherWork.length > 0 && section("Stuck", workList(kind, otherWork, false)),
  ];
}

export function runPage(kind, id) {
  const trail = [link(kindUrl(kind), kind)];
  if (!mayReadStates()) return h("div", {}, title({ trail, name: id }), notAllowed());
  const read = readData(`run/${kind}/${id}`, (signal, previous) => readRun(kind, id, signal, previous));
  const { key, run } = read.answer ?? {};
  const entries = run && entriesOf(read.answer, workOf(key));
  const actions = run && [rewindButton(kind, id, run, entries), runButtons(kind, id, run, entries.some(({ retryable }) => retryable)), (isOpen(run) || key.paused) && ownPauseButton(kind, key)];
  return h(
    "div",
    {},
    title({ trail, name: id, about: run && about(kind, id, run), actions: [actions, freshness(read)] }),
    read.error?.code === "not_found" ? empty("There is no such run. One that has ended is kept only for a while.") : shown(read, (answer) => content(kind, id, answer, entries, read.at)),
  );
}
