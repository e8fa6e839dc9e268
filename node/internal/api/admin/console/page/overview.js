// The first page: the verdict, and the app's topics, kinds and workflows with their figures.

import { h } from "./dom.js";
import { measured, measures, readFigures } from "./figures.js";
import { backupFact, nodesFact, verdictSection } from "./findings.js";
import { count, plural, size } from "./format.js";
import { isRuntime } from "./model.js";
import { command, dotted, empty, fact, field, finder, link, none, pager, pageSize } from "./parts.js";
import { appUrl, clusterUrl, go, kindUrl, parameter, topicsUrl } from "./routes.js";
import { readRunCount } from "./runs.js";
import { hasShape, isWorkflow, readShape } from "./shapes.js";
import { mayReadStates, state } from "./state.js";
import { topicsSummary } from "./topics.js";

const types = { durable: "Durable actors", machine: "State machine", actors: "Ordinary actors", singleton: "Singleton", per_partition: "One actor for each partition" };

export function typeOf({ name, type }) {
  if (type === "durable" && !hasShape(name)) return "Durable kind"; // it may be a workflow
  return isWorkflow(name) ? "Workflow" : (types[type] ?? type);
}

// remarks returns links to what an author may want to look at.
function remarks(name, figures) {
  const remark = (n, text, query, style) => n > 0 && h("a", { href: kindUrl(name, query), class: style }, text);
  const runs = (phase, style) => {
    const n = readRunCount(name, phase);
    return remark(n, `${count(n ?? 0)} ${phase}`, { phase }, style);
  };
  const { pending, paused, unanswered } = figures ?? {};
  return [
    ...(isWorkflow(name) && mayReadStates() ? [runs("running"), runs("parked", "fault"), runs("failed", "fault")] : []),
    figures && remark(pending.dead_letters, plural(pending.dead_letters, "dead letter"), { view: "stuck", place: "dead_letters" }, "fault"),
    figures && remark(paused.partitions + paused.keys, paused.partitions ? "paused" : `${count(paused.keys)} paused`, { view: "paused" }, "warning"),
    unanswered?.length > 0 && h("a", { href: clusterUrl({ kind: name }), class: "fault" }, `no answer from ${plural(unanswered.length, "partition")}`),
  ];
}

function row(kind) {
  const { name } = kind;
  const head = (notes) => h("th", { scope: "row" }, link(kindUrl(name), name), h("small", {}, dotted([typeOf(kind), ...notes])));
  if (kind.type !== "durable") return h("tr", { "data-key": name }, head([]), h("td", { colspan: 4, class: "quiet whole" }, plural(kind.partitions, "partition")));
  readShape(name);
  const figures = readFigures(name);
  const { answer, error } = figures;
  const cell = (measure) => {
    const { value, chart } = measured(measure, error ? { samples: figures.samples } : figures);
    return h("td", { "data-label": measure.name }, h("div", { class: "measure" }, h("strong", {}, value), chart));
  };
  return h(
    "tr",
    { "data-key": name },
    head(error ? [error.status !== 0 && h("a", { href: clusterUrl({ kind: name }), class: "fault", title: error.message }, "no answer")] : remarks(name, answer)),
    h("td", { class: "number total" }, h("strong", {}, answer ? count(answer.keys) : "–"), answer && h("small", {}, size(answer.bytes))),
    measures.map(cell),
  );
}

function kindList(all) {
  const matching = all.filter(({ name }) => name.includes(parameter("find")) && name > parameter("after"));
  const listed = matching.slice(0, pageSize);
  const heading = (name, style) => h("th", { scope: "col", class: style }, name);
  return [
    (all.length > pageSize || parameter("find") !== "") && finder((form) => go(appUrl({ find: form.get("find") })), field("Name contains", "find", parameter("find"))),
    listed.length ? h("table", {}, h("thead", {}, h("tr", {}, heading("Name"), heading("Keys", "number"), measures.map(({ name }) => heading(name)))), h("tbody", {}, listed.map(row))) : empty("No kind has such a name."),
    listed.some(({ type }) => type === "durable") && h("p", { class: "hint" }, h("small", {}, "The charts fill while this page is open, and go back up to ten minutes.")),
    pager(matching.length > pageSize && listed.at(-1).name),
  ];
}

function noKinds() {
  return none("kinds", "There are no kinds yet. A program that runs on the nodes brings its own. To try one, run ", command("go run ./node/examples/events dev --demo --ephemeral"));
}

export function overviewPage() {
  const { topics } = state.status.topic_summary;
  const kinds = state.status.kinds.filter((kind) => !isRuntime(kind)).sort((a, b) => (a.name < b.name ? -1 : 1));
  return h(
    "div",
    {},
    verdictSection([nodesFact(), topics > 0 && fact("Topics", link(topicsUrl(), count(topics))), backupFact()]),
    topics > 0 && topicsSummary(),
    (kinds.length > 0 || topics === 0) && h("section", { class: "kinds", "data-key": "kinds", tabindex: -1, "aria-labelledby": "kinds" }, h("h2", { id: "kinds" }, "Kinds and workflows"), kinds.length ? kindList(kinds) : noKinds()),
  );
}
