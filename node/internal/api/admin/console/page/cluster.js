// The page about the cluster: its nodes, the partitions of one kind or topic, and what has happened.

import { kindPath, withQuery } from "./api.js";
import { devSection } from "./dev.js";
import { disksSection } from "./disks.js";
import { h, s } from "./dom.js";
import { backupFact, nodesFact, verdictSection } from "./findings.js";
import { clock, count, duration, plural, sentence } from "./format.js";
import { collectionsOf, groupOf, messageOf, nodesOf, partitionsOf, sharesOf, stateName, tally } from "./model.js";
import { chip, command, fact, link, none } from "./parts.js";
import { readPath } from "./reads.js";
import { describe, ring } from "./ring.js";
import { clusterUrl, go, parameter, topicUrl } from "./routes.js";
import { nodeName as nameOf, state } from "./state.js";

const partitionsInterval = 5_000;
const allTopics = 100_000; // the most that a cluster can have

function facts() {
  const { status } = state;
  const leader = status.nodes.find((node) => node.id === status.leader);
  const groups = tally(status.redundancy?.groups);
  const tracked = tally(status.redundancy?.topic_partitions);
  return [
    nodesFact(),
    fact("Leader", leader ? leader.name || `node ${leader.id}` : "unknown", `term ${status.term}`),
    fact("Partitions", count(status.kinds.reduce((sum, kind) => sum + kind.partitions, status.topic_summary.partitions)), `in ${plural(status.kinds.length, "kind")}, ${plural(status.topic_summary.topics, "topic")}`),
    fact("Raft groups", `${count(groups.healthy)} of ${count(groups.total)}`, ["healthy", ...groups.others].join(", ")),
    tracked.total > 0 && fact("Tracked partitions", `${count(tracked.healthy)} of ${count(tracked.total)}`, ["healthy", ...tracked.others].join(", ")),
    status.balance_paused && fact("Balance", "paused", "repairs and drains go on"),
    backupFact(),
  ];
}

const roles = { leader: "leader", follower: "follower", learner: "learner", candidate: "candidate", pre_candidate: "candidate", unknown: "no answer" };

function nodeRow(node) {
  const details = [node.zone && `zone ${node.zone}`, node.version !== "devel" && node.version, node.address].filter(Boolean).join(" · ");
  const gone = node.state === "dead" || node.state === "left";
  return h(
    "tr",
    { "data-key": `node${node.id}`, "data-node": node.id, "data-target": state.route.query.getAll("node").includes(String(node.id)) },
    h("th", { scope: "row" }, h("div", { class: "node" }, chip(node.id), h("div", { class: "name", title: details }, node.name || `node ${node.id}`, h("small", {}, details)))),
    h("td", {}, h("span", { class: `state ${node.draining ? "draining" : node.state}` }, node.draining && !gone ? "draining" : node.state)),
    h("td", { class: node.raft_role === "leader" ? "strong" : "" }, gone ? "–" : (roles[node.raft_role] ?? node.raft_role)),
    h("td", { class: "number" }, node.lag === null ? "–" : node.lag.toLocaleString("en")),
    h("td", { class: "number optional" }, node.self ? "this node" : node.rtt && !gone ? duration(node.rtt / 1000) : "–"),
  );
}

function nodes() {
  return h(
    "section",
    { class: "nodes", "aria-labelledby": "nodes" },
    h("h2", { id: "nodes" }, "Nodes"),
    h(
      "table",
      {},
      h("thead", {}, h("tr", {}, h("th", { scope: "col" }, "Node"), h("th", { scope: "col" }, "State"), h("th", { scope: "col" }, "Raft role"), h("th", { scope: "col", class: "number", title: "Entries of the metadata's log that the leader has applied and the node has not" }, "Lag"), h("th", { scope: "col", class: "number optional", title: "Round-trip time" }, "RTT"))),
      h("tbody", {}, nodesOf(state.status, state.members).map((node) => nodeRow(node))),
    ),
    devSection(),
  );
}

const leadsText = (leads, unknown) => (unknown && !leads ? "may lead" : `leads ${unknown ? "at least " : ""}${count(leads)}`);

function legend(shares) {
  const most = Math.max(1, ...shares.nodes.map(({ leads }) => leads));
  return h(
    "ul",
    { class: "legend" },
    shares.nodes.map(({ node, leads, stores }) =>
      h(
        "li",
        { "data-key": `share${node.id}`, "data-node": node.id },
        chip(node.id),
        h("span", { class: "name" }, node.name || `node ${node.id}`),
        s("svg", { class: `bar owner-${state.colors.get(node.id)}`, viewBox: "0 0 100 6", preserveAspectRatio: "none", "aria-hidden": "true" }, s("rect", { width: (100 * leads) / most, height: 6 })),
        h("span", { class: "number" }, h("strong", {}, leadsText(leads, shares.unknown)), h("span", { class: "quiet" }, `, stores ${stores.toLocaleString("en")}`)),
      ),
    ),
  );
}

const maxRows = 1000;

function partitionTable(partitions) {
  return h(
    "details",
    {},
    h("summary", {}, "All partitions as text"),
    h("ol", { start: partitions[0]?.index ?? 0 }, partitions.slice(0, maxRows).map((p) => h("li", {}, describe(p, nameOf)))),
    partitions.length > maxRows && h("p", { class: "quiet" }, `and ${(partitions.length - maxRows).toLocaleString("en")} more`),
  );
}

const maxProblems = 10;
const urgency = ["offline", "below_minimum", "unknown", "move_stuck", "under_replicated", "moving"];

// topicHealth lists the partitions of a tracked topic that need attention, the worst first.
function topicHealth({ name }, partitions) {
  if (partitions[0]?.untracked) return h("p", { class: "topic-health quiet" }, "This topic is untracked: the cluster knows which of its nodes are alive, but not what data they have.");
  const problems = partitions.filter((p) => p.state).sort((a, b) => urgency.indexOf(a.state) - urgency.indexOf(b.state));
  const rest = problems.length - maxProblems;
  return problems.length > 0 && h(
    "ul",
    { class: "topic-health", "aria-label": "Partitions that are not healthy" },
    problems.slice(0, maxProblems).map((p) => h("li", {}, h("strong", {}, `${name}/${p.index} is ${stateName(p.state)}. `), sentence(p.detail))),
    rest > 0 && h("li", { class: "quiet" }, `and ${count(rest)} more`),
  );
}

function select({ target }) {
  const [type, name] = target.value.split("/");
  state.partition = null;
  go(clusterUrl({ [type]: name }));
}

// topicNames reads the names that the summary leaves out. The topic in the address counts as one of them until they have come.
function topicNames() {
  const { topics, listed } = state.status.topic_summary;
  const names = (list) => list.map(({ name }) => name);
  if (listed.length === topics) return names(listed);
  const all = readPath(withQuery("v1/status", { summary: true, limit: allTopics }), partitionsInterval).answer;
  return [...names(listed), ...(all ? names(all.topic_summary.listed) : state.route.query.getAll("topic"))];
}

function partitions() {
  const collections = collectionsOf(state.status, topicNames());
  const heading = h("h2", { id: "partitions" }, "Partitions");
  const asked = ["topic", "kind"].find(parameter);
  if (!collections.length && !asked) {
    return h(
      "section",
      { class: "partitions", "aria-labelledby": "partitions" },
      heading,
      none("kinds or topics", "There are no kinds of actors and no topics yet. A program that runs on the nodes brings its kinds. To create a topic, run"),
      h("p", {}, command("rivven-node topics create orders --partitions 6")),
    );
  }
  const selected = asked ? collections.find(({ type, name }) => type === asked && name === parameter(asked)) : collections[0];
  const option = (collection) => h("option", { value: collection.id, selected: collection === selected }, collection.name);
  const group = (label, type) => {
    const options = collections.filter((collection) => collection.type === type).map(option);
    return options.length > 0 && h("optgroup", { label }, options);
  };
  const prompt = !selected && h("option", { selected: true, disabled: true }, "Choose one");
  const chooser = h("select", { onchange: select }, prompt, group("Topics", "topic"), group("Kinds", "kind"));
  const missing = `The cluster has no ${asked} ${JSON.stringify(parameter(asked))}.`;
  return h(
    "section",
    { class: "partitions", "aria-labelledby": "partitions" },
    h("div", { class: "heading" }, heading, h("label", { class: "select" }, h("span", { class: "hidden" }, "Kind or topic"), chooser)),
    selected ? placement(selected) : h("p", { class: "empty fault", role: "alert" }, missing),
  );
}

function placement(selected) {
  const { type, name } = selected;
  const path = type === "kind" ? kindPath(name, [], { stale: true }) : withQuery("v1/status", { summary: true, topic: name });
  const { answer, error } = readPath(path, partitionsInterval);
  const list = partitionsOf(selected, answer);
  if (!list) return h("p", { class: "empty" }, error ? sentence(`the partitions of ${name} can't be read: ${error.message}`) : `Reading the partitions of ${name}.`);
  const shares = sharesOf(list, state.status.nodes);
  return [
    ring(selected, list, shares, { colors: state.colors, active: state.partition, node: state.node, nameOf }),
    legend(shares),
    topicHealth(selected, list),
    partitionTable(list),
    type === "topic" && h("p", { class: "pager" }, link(topicUrl(name), `Records and groups of ${name}`)),
  ];
}

const filters = { all: "All", nodes: "Nodes", elections: "Elections", moves: "Moves" };

function eventRow(entry) {
  const { type } = entry.event;
  return h(
    "li",
    { "data-key": entry.id },
    h("time", { datetime: entry.time.toISOString(), title: entry.time.toLocaleString() }, clock(entry.time)),
    h("span", { class: `sign ${type}`, "aria-hidden": "true" }),
    h("span", {}, messageOf(entry), entry.outage > 0 && h("span", { class: "quiet" }, ` (${entry.places.size > 1 ? "up to " : ""}${duration(entry.outage)} without a leader)`)),
  );
}

function events() {
  const shown = state.events.filter((entry) => state.filter === "all" || groupOf(entry.event.type) === state.filter);
  return h(
    "section",
    { class: "events", "aria-labelledby": "events" },
    h(
      "div",
      { class: "heading" },
      h("h2", { id: "events" }, "Events"),
      h("div", { class: "filters", role: "group", "aria-label": "Show" }, Object.entries(filters).map(([id, name]) => h("button", { type: "button", onclick: () => (state.filter = id), "aria-pressed": String(id === state.filter) }, name))),
    ),
    shown.length ? h("ol", { tabindex: 0, "aria-labelledby": "events" }, shown.map(eventRow)) : h("p", { class: "empty" }, state.connected ? "This node has noted no such events. New ones appear here by themselves." : "The events can't be read at the moment."),
  );
}

export const clusterPage = () => h("div", { class: "cluster-page" }, verdictSection(facts()), nodes(), partitions(), events(), disksSection());
