// The list of a workflow's runs, the newest first. It reads the indexes that package workflow declares.

import { kindPath } from "./api.js";
import { h } from "./dom.js";
import { count, duration } from "./format.js";
import { endOf, failureOf, remarksOf } from "./journal.js";
import { listed } from "./keys.js";
import { dotted, empty, field, finder, link, pager, pageSize, symbol, table, tabs, time } from "./parts.js";
import { readData, readPath } from "./reads.js";
import { go, kindUrl, parameter, runUrl } from "./routes.js";
import { state } from "./state.js";

const phases = { running: "open", parked: "degraded", failed: "unavailable", completed: "healthy", cancelled: "neutral", killed: "neutral", erased: "neutral" };

export const phaseBadge = (phase) => h("span", { class: "phase" }, symbol(phases[phase]), phase);

// A count reads all that it counts, so the phases in which runs pile up have none.
const counted = ["running", "parked", "failed"];

// readRunCount keeps the number of runs in a phase up to date. It does so less often if each request is audited.
export const readRunCount = (kind, phase) => readPath(kindPath(kind, ["indexes", "phase", "count"], { equal: phase }), state.sender.audited ? 60_000 : 10_000).answer?.count;

export const attributeLinks = (kind, attributes = {}) => Object.entries(attributes).map(([name, value]) => link(kindUrl(kind, { attribute: `${name}=${value}` }), `${name}=${value}`));

function row(kind, { key, state: stored }) {
  const run = stored?.value;
  if (!run) return [key, [link(runUrl(kind, key), key)]];
  const end = endOf(run);
  const remark = run.Problem || (run.Failure && (failureOf(run).Text || run.Failure.Reason)) || (!end && run.Status);
  const details = h("span", { class: "quiet" }, dotted([remark && h("span", { class: run.Problem || run.Phase === "failed" ? "fault" : null }, remark), ...remarksOf(run), ...attributeLinks(kind, run.Attributes)]));
  return [key, [link(runUrl(kind, key), key), phaseBadge(run.Phase), time(run.Started), end ? duration(end - Date.parse(run.Started)) : "–", count(run.Steps ?? 0), details]];
}

// selection returns the index for the parameters of the address, and the first values of its entries.
function selection() {
  const [, name, value] = /^([^=]*)=(.*)$/s.exec(parameter("attribute")) ?? [];
  if (name) return ["attribute", [JSON.stringify(name), JSON.stringify(value)]];
  return parameter("phase") ? ["phase", parameter("phase")] : ["started"];
}

export function runList(kind) {
  const [index, equal] = selection();
  const page = readData(kindPath(kind, ["indexes", index, "entries"], { equal, descending: true, after: parameter("after"), limit: pageSize }));
  const choice = (phase) => {
    const n = counted.includes(phase) ? readRunCount(kind, phase) : undefined;
    return [kindUrl(kind, { phase }), [phase[0].toUpperCase(), phase.slice(1), n !== undefined && [" ", h("span", { class: "quiet" }, count(n))]], phase === equal];
  };
  const find = (text) => go(/^[^=]+=./s.test(text) ? kindUrl(kind, { attribute: text }) : text ? runUrl(kind, text) : kindUrl(kind));
  const form = finder((values) => find(values.get("attribute").trim()), field("Id or attribute", "attribute", parameter("attribute"), { placeholder: "id, or name=value" }));
  const columns = ["Run", "Phase", ["Started", "optional"], ["Took", "number optional"], ["Steps", "number optional"], "Details"];
  return [
    tabs("Phases", [[kindUrl(kind), "All", index === "started"], ...Object.keys(phases).map(choice)], "choices"),
    listed(page, form, ({ entries, next }) => [entries.length ? h("div", { class: "runs" }, table(columns, entries.map((entry) => row(kind, entry)))) : empty("There are no such runs."), pager(next)]),
  ];
}
