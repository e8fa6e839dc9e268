// The sections of the page, as functions of its state.

import { h, s } from "./dom.js";
import { collectionsOf, groupOf, groupsOf, messageOf, nodesOf, partitionsOf, plural, sharesOf, verdictOf } from "./model.js";
import { describe, ring } from "./ring.js";

// symbols differ in shape, not only in color.
const symbols = {
  healthy: "M4 10.5 8.2 14.7 16 6",
  degraded: "M10 4.5V11.5M10 15.2V15.4",
  unavailable: "M5 5 15 15M15 5 5 15",
};

const symbol = (level) => s("svg", { class: `symbol ${level}`, viewBox: "0 0 20 20", "aria-hidden": "true" }, s("path", { d: symbols[level] ?? symbols.degraded }));

const time = new Intl.DateTimeFormat(undefined, { hour: "2-digit", minute: "2-digit", second: "2-digit", hourCycle: "h23" });

// withCommands marks the commands in a text. Their words are not broken, because a flag that is cut in two is easily misread.
const withCommands = (text) => text.split(/"(rivven-node [^"]*)"/).map((part, i) => (i % 2 ? command(part) : part));
export const command = (text) => h("code", {}, text.split(" ").map((word, i) => [i > 0 && " ", h("span", { class: "word" }, word)]));

const chip = (state, id) => h("span", { class: `chip owner-${state.colors.get(id)}`, "aria-hidden": "true" }, id < 100 ? String(id) : "");

const duration = (ms) => (ms < 1000 ? `${Math.max(1, Math.round(ms))} ms` : `${(ms / 1000).toFixed(1)} s`);

function header(state) {
  const connection = state.error ? ["lost", "Reconnecting"] : state.following ? ["live", "Live"] : ["waiting", "Connecting"];
  const self = state.status?.nodes.find((node) => node.id === state.members?.self);
  return h(
    "header",
    {},
    h("span", { class: "brand" }, h("img", { src: "console/icon.svg", alt: "", width: 22, height: 22 }), "rivven"),
    state.status?.cluster_id && h("span", { class: "cluster", title: `Cluster ${state.status.cluster_id}` }, "cluster ", h("code", {}, state.status.cluster_id.slice(0, 8))),
    !state.needsToken && h("span", { class: "connection" }, h("span", { class: `dot ${connection[0]}`, "aria-hidden": "true" }), connection[1], self && h("span", { class: "quiet" }, ` from ${self.name || `node ${self.id}`}`)),
    state.hasToken && h("button", { type: "button", "data-action": "forget" }, "Forget token"),
  );
}

function banner(state) {
  return h(
    "div",
    { class: "banner", role: "alert" },
    h("strong", {}, sentence(state.error.message)),
    ` This is the state of ${time.format(state.at)}. The page tries again by itself.`,
  );
}

export const fact = (name, value, detail) => h("div", {}, h("dt", {}, name), h("dd", {}, value, detail && h("span", { class: "quiet" }, ` ${detail}`)));

export const sentence = (text) => `${text[0].toUpperCase()}${text.slice(1)}${text.endsWith(".") ? "" : "."}`;
const maxFindings = 8;

function findingList(findings) {
  if (!findings.length) return null;
  const item = (finding) => h("li", {}, h("p", {}, sentence(finding.message)), finding.next_step && h("p", { class: "step" }, withCommands(sentence(finding.next_step))));
  const rest = findings.length - maxFindings;
  return [h("ul", { class: "findings" }, findings.slice(0, maxFindings).map(item)), rest > 0 && h("p", { class: "quiet" }, `${rest} more: run `, command("rivven-node status"))];
}

const age = (ms) => (ms < 120_000 ? `${Math.round(ms / 1000)} s` : ms < 7_200_000 ? `${Math.round(ms / 60_000)} min` : `${Math.round(ms / 3_600_000)} h`);

// The error itself is among the findings.
function backupFact(backup) {
  const trouble = backup.error ? "failing" : backup.overdue && "overdue";
  return backup.point ? fact("Backup", `${age(backup.age_ms)} old`, trouble || `point ${backup.point}`) : fact("Backup", "none yet", trouble);
}

function verdict(state) {
  const { status } = state;
  const { level, headline, findings } = verdictOf(status);
  const leader = status.nodes.find((node) => node.id === status.leader);
  const members = status.nodes.filter((node) => node.state !== "left");
  const collections = collectionsOf(status);
  const groups = groupsOf(status);
  return h(
    "section",
    { class: `verdict ${level}`, "aria-label": "Verdict" },
    h("div", {}, h("h1", { role: "status" }, symbol(level), headline), findingList(findings)),
    h(
      "dl",
      { class: "facts" },
      fact("Nodes", `${members.filter((node) => node.state === "alive").length} of ${members.length}`, "alive"),
      fact("Leader", leader ? leader.name || `node ${leader.id}` : "none", `term ${status.term}`),
      fact("Partitions", collections.reduce((sum, { size }) => sum + size, 0).toLocaleString("en"), `in ${plural(status.kinds.length, "kind")}, ${plural(status.topics.length, "topic")}`),
      fact("Groups", `${groups.healthy.toLocaleString("en")} of ${groups.total.toLocaleString("en")}`, ["healthy", ...groups.others].join(", ")),
      status.backup && backupFact(status.backup),
    ),
  );
}

const roles = { leader: "leader", follower: "follower", learner: "learner", candidate: "candidate", pre_candidate: "candidate", unknown: "no answer" };

function nodeRow(state, node) {
  const details = [node.zone && `zone ${node.zone}`, node.version !== "devel" && node.version, node.address].filter(Boolean).join(" · ");
  const gone = node.state === "dead" || node.state === "left";
  return h(
    "tr",
    { "data-key": `node${node.id}`, "data-node": node.id },
    h("th", { scope: "row" }, h("div", { class: "node" }, chip(state, node.id), h("div", { class: "name", title: details }, node.name || `node ${node.id}`, h("small", {}, details)))),
    h("td", {}, h("span", { class: `state ${node.draining ? "draining" : node.state}` }, node.draining && !gone ? "draining" : node.state)),
    h("td", { class: node.raft_role === "leader" ? "strong" : "" }, gone ? "–" : (roles[node.raft_role] ?? node.raft_role)),
    h("td", { class: "number" }, node.lag === null ? "–" : node.lag.toLocaleString("en")),
    h("td", { class: "number optional" }, node.self ? "this node" : node.rtt && !gone ? duration(node.rtt / 1000).replace("1 ms", node.rtt < 1000 ? "<1 ms" : "1 ms") : "–"),
  );
}

function nodes(state) {
  return h(
    "section",
    { class: "nodes", "aria-labelledby": "nodes" },
    h("h2", { id: "nodes" }, "Nodes"),
    h(
      "table",
      {},
      h("thead", {}, h("tr", {}, h("th", { scope: "col" }, "Node"), h("th", { scope: "col" }, "State"), h("th", { scope: "col" }, "Raft role"), h("th", { scope: "col", class: "number", title: "Entries of the metadata's log that the leader has applied and the node has not" }, "Lag"), h("th", { scope: "col", class: "number optional", title: "Round-trip time" }, "RTT"))),
      h("tbody", {}, nodesOf(state.status, state.members).map((node) => nodeRow(state, node))),
    ),
  );
}

function legend(state, shares) {
  const most = Math.max(1, ...shares.nodes.map(({ leads }) => leads));
  return h(
    "ul",
    { class: "legend" },
    shares.nodes.map(({ node, leads, stores }) =>
      h(
        "li",
        { "data-key": `share${node.id}`, "data-node": node.id },
        chip(state, node.id),
        h("span", { class: "name" }, node.name || `node ${node.id}`),
        s("svg", { class: `bar owner-${state.colors.get(node.id)}`, viewBox: "0 0 100 6", preserveAspectRatio: "none", "aria-hidden": "true" }, s("rect", { width: (100 * leads) / most, height: 6 })),
        h("span", { class: "number" }, h("strong", {}, `leads ${leads.toLocaleString("en")}`), h("span", { class: "quiet" }, `, stores ${stores.toLocaleString("en")}`)),
      ),
    ),
  );
}

const maxRows = 1000;

function partitionTable(partitions, nameOf) {
  return h(
    "details",
    {},
    h("summary", {}, "All partitions as text"),
    h("ol", { start: partitions[0]?.index ?? 0 }, partitions.slice(0, maxRows).map((p) => h("li", {}, describe(p, nameOf)))),
    partitions.length > maxRows && h("p", { class: "quiet" }, `and ${(partitions.length - maxRows).toLocaleString("en")} more`),
  );
}

function partitions(state) {
  const collections = collectionsOf(state.status);
  const heading = h("h2", { id: "partitions" }, "Partitions");
  if (!collections.length) {
    return h(
      "section",
      { class: "partitions", "aria-labelledby": "partitions" },
      heading,
      h("p", { class: "empty" }, "There are no kinds of actors and no topics yet. A program that runs on the nodes brings its kinds. To create a topic, run"),
      h("p", {}, command("rivven-node topics create orders --partitions 6")),
    );
  }
  const selected = collections.find(({ id }) => id === state.selected) ?? collections[0];
  const option = (collection) => h("option", { value: collection.id, selected: collection === selected }, collection.name);
  const group = (label, type) => {
    const options = collections.filter((collection) => collection.type === type).map(option);
    return options.length > 0 && h("optgroup", { label }, options);
  };
  const list = partitionsOf(selected, state.status, state.kinds);
  const nameOf = (id) => state.status.nodes.find((node) => node.id === id)?.name || `node ${id}`;
  const shares = list && sharesOf(list, state.status.nodes);
  return h(
    "section",
    { class: "partitions", "aria-labelledby": "partitions" },
    h("div", { class: "heading" }, heading, h("label", { class: "select" }, h("span", { class: "hidden" }, "Kind or topic"), h("select", { "data-action": "select" }, group("Kinds", "kind"), group("Topics", "topic")))),
    !list && h("p", { class: "empty" }, `Reading the partitions of ${selected.name}.`),
    list && [ring(selected, list, shares, { colors: state.colors, active: state.partition, node: state.node, nameOf }), legend(state, shares), partitionTable(list, nameOf)],
  );
}

const filters = { all: "All", nodes: "Nodes", elections: "Elections", moves: "Moves" };

function eventRow(entry) {
  const { type } = entry.event;
  return h(
    "li",
    { "data-key": entry.id },
    h("time", { datetime: entry.time.toISOString(), title: entry.time.toLocaleString() }, time.format(entry.time)),
    h("span", { class: `mark ${type}`, "aria-hidden": "true" }),
    h("span", {}, messageOf(entry), entry.outage > 0 && h("span", { class: "quiet" }, ` (${entry.places.size > 1 ? "up to " : ""}${duration(entry.outage)} without a leader)`)),
  );
}

function events(state) {
  const shown = state.events.filter((entry) => state.filter === "all" || groupOf(entry.event.type) === state.filter);
  return h(
    "section",
    { class: "events", "aria-labelledby": "events" },
    h(
      "div",
      { class: "heading" },
      h("h2", { id: "events" }, "Events"),
      h("div", { class: "filters", role: "group", "aria-label": "Show" }, Object.entries(filters).map(([id, name]) => h("button", { type: "button", "data-action": "filter", "data-filter": id, "aria-pressed": String(id === state.filter) }, name))),
    ),
    shown.length ? h("ol", { tabindex: 0, "aria-labelledby": "events" }, shown.map(eventRow)) : h("p", { class: "empty" }, "Nothing has happened yet. New events appear here by themselves."),
  );
}

function tokenForm(state) {
  return h(
    "section",
    { class: "gate" },
    h("h1", {}, "This node asks for a token"),
    h("p", {}, "A read-only token is enough. An administrator makes one with ", command("rivven-node access create NAME --read-only"), ". The page keeps it until you close this tab."),
    h(
      "form",
      { "data-action": "token" },
      h("label", { for: "token" }, "Token"),
      h("input", { id: "token", name: "token", type: "password", autocomplete: "off", required: true, "aria-describedby": state.refused ? "refused" : null, "aria-invalid": state.refused ? "true" : null }),
      h("button", { type: "submit", class: "primary" }, "Continue"),
    ),
    state.refused && h("p", { id: "refused", class: "fault", role: "alert" }, "The node does not accept this token."),
  );
}

function failure(state) {
  return h(
    "section",
    { class: "gate" },
    h("h1", { role: "status" }, symbol("unavailable"), "No answer yet"),
    h("p", {}, withCommands(sentence(state.error.message))),
    h("p", { class: "quiet" }, "The page tries again by itself."),
  );
}

// page returns the whole page, which ends with a further section or null.
export function page(state, last) {
  if (state.needsToken) return h("div", { id: "app" }, header(state), h("main", {}, tokenForm(state)));
  if (!state.status) return h("div", { id: "app" }, header(state), h("main", {}, state.error ? failure(state) : h("p", { class: "gate quiet" }, "Asking the node.")));
  return h("div", { id: "app", class: state.error ? "outdated" : "" }, header(state), state.error && banner(state), h("main", {}, verdict(state), nodes(state), partitions(state), events(state), last));
}
