// The verdict on the cluster, and its findings with links to what they are about.

import { lists } from "./causes.js";
import { h } from "./dom.js";
import { duration, sentence } from "./format.js";
import { verdictOf } from "./model.js";
import { command, fact, link, symbol, withCommands } from "./parts.js";
import { clusterUrl, coordinationUrl, groupsUrl, kindUrl, topicsUrl } from "./routes.js";
import { state } from "./state.js";

const maxFindings = 8;
const maxKinds = 4; // that a finding links to
const aboutGroups = ["consumer_stuck", "kafka_group_stopped", "kafka_groups_limit", "queue_stopped", "queue_dead_records"];
const aboutLogs = ["disk_full", "topic_disk_low", "topic_events_lost", "topic_copy_damaged", "topic_expiry_waits", "cleaner_stalled"];

function linksOf({ cause, kinds = [], topics = [], nodes = [] }) {
  const [name, query] = lists[cause] ?? [];
  const links = kinds.slice(0, maxKinds).map((kind) => (name ? link(kindUrl(kind, query), `${name} of ${kind}`) : link(clusterUrl({ kind }), `Partitions of ${kind}`)));
  links.push(...topics.slice(0, maxKinds).map((topic) => link(clusterUrl({ topic }), `Partitions of ${topic}`)));
  if (cause === "activities_waiting") links.push(link(coordinationUrl({ list: "limits" }), "Limits"));
  if (aboutGroups.includes(cause)) links.push(link(groupsUrl({ sort: "lag" }), "Groups"));
  if (aboutLogs.includes(cause)) links.push(link(topicsUrl({ sort: "size" }), "Largest topics"), link(clusterUrl(), "Disks"));
  if (nodes.length && !(name && kinds.length)) links.push(link(clusterUrl({ node: nodes }), `${nodes.length > 1 ? "Nodes" : "Node"} ${nodes.join(", ")}`));
  return links.length || state.route.page === "cluster" ? links : [link(clusterUrl(), "Cluster")];
}

function findingList(findings) {
  if (!findings.length) return null;
  const item = (finding) => h("li", {}, h("p", {}, sentence(finding.message)), finding.next_step && h("p", { class: "step" }, withCommands(sentence(finding.next_step))), h("p", { class: "links" }, linksOf(finding)));
  const rest = findings.length - maxFindings;
  return [h("ul", { class: "findings" }, findings.slice(0, maxFindings).map(item)), rest > 0 && h("p", { class: "quiet" }, `${rest} more: run `, command("rivven-node status"))];
}

export function nodesFact() {
  const members = state.status.nodes.filter((node) => node.state !== "left");
  return fact("Nodes", `${members.filter((node) => node.state === "alive").length} of ${members.length}`, "alive");
}

// backupFact is null without backups on a schedule. Their error is among the findings.
export function backupFact() {
  const { backup } = state.status;
  if (!backup) return null;
  const trouble = backup.error ? "failing" : backup.overdue && "overdue";
  return backup.point ? fact("Backup", `${duration(backup.age_ms)} old`, trouble || `point ${backup.point}`) : fact("Backup", "none yet", trouble);
}

export function verdictSection(facts) {
  const { level, headline, findings } = verdictOf(state.status);
  return h(
    "section",
    { class: `verdict ${level}`, "aria-label": "Verdict" },
    h("h1", { tabindex: -1, "aria-live": "polite" }, symbol(level), state.error ? `Last known: ${headline.toLowerCase()}` : headline),
    h("dl", { class: "facts" }, facts),
    findingList([...findings, ...(state.status.zones?.notes ?? []), ...(state.status.notes ?? [])]),
  );
}
