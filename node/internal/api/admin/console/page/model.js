// What the page shows of the cluster, derived from the answers of the admin API. These functions change nothing but their first argument.

export const ownerColors = 8; // console.css defines them

// assignColors gives each node one of the colors. A node keeps its color, and the nodes 1 to 8 have the same ones in every cluster.
export function assignColors(colors, nodes) {
  for (const { id } of nodes) {
    if (colors.has(id)) continue;
    const used = new Set(colors.values());
    let color = (id - 1) % ownerColors;
    for (let i = 0; i < ownerColors && used.has(color); i++) color = (color + 1) % ownerColors;
    colors.set(id, color);
  }
}

// The page says in one or two words what the node found out.
const headlines = { healthy: "Healthy", degraded: "Needs attention", unavailable: "Unavailable" };

// verdictOf returns the headline and the findings.
export function verdictOf(status) {
  const { verdict, findings } = status.diagnosis;
  return { level: verdict, headline: headlines[verdict] ?? verdict, findings };
}

// nodesOf joins the status with the membership, and adds the lag: the number of entries that the leader has applied and the node has not.
export function nodesOf(status, members) {
  const known = new Map((members?.members ?? []).map((member) => [member.id, member]));
  const applied = Math.max(...status.nodes.map((node) => (node.id === status.leader ? node.applied_index : 0)));
  return status.nodes.map((node) => ({
    ...node,
    self: node.id === members?.self,
    lag: node.raft_role === "unknown" || !applied ? null : Math.max(0, applied - node.applied_index),
    rtt: known.get(node.id)?.rtt_us || null,
    zone: known.get(node.id)?.tags.zone ?? "",
    version: known.get(node.id)?.tags.version ?? "",
  }));
}

const stateNames = { under_replicated: "under-replicated", below_minimum: "below minimum", move_stuck: "stuck in a move" };
export const stateName = (state) => stateNames[state] ?? state;

// tally counts the Raft groups or partitions that are healthy, and names the states of the others.
export function tally({ healthy = 0, ...others } = {}) {
  const states = Object.entries(others).filter(([, n]) => n > 0);
  return { healthy, total: states.reduce((sum, [, n]) => sum + n, healthy), others: states.map(([state, n]) => `${n} ${stateName(state)}`) };
}

// isRuntime says whether a kind or a topic is the library's own.
export const isRuntime = ({ name }) => name.startsWith("rivven-");

// collectionsOf lists the topics with the given names, and the kinds. Those of the user come first.
export const collectionsOf = (status, topics) => [
  ...[...new Set(topics)].sort().map((name) => ({ id: `topic/${name}`, type: "topic", name })),
  ...status.kinds.map(({ name }) => ({ id: `kind/${name}`, type: "kind", name })),
].sort((a, b) => isRuntime(a) - isRuntime(b));

// partitionsOf returns the partitions of a kind or a topic in the same form. answer is the kind, or a status that describes the topic; without
// one there is no result. stored lists the nodes that have a replica, the leader first; missing lists those that should have one, or whose
// replica is not in sync. isUnknown means that nothing shows who leads.
export function partitionsOf(collection, answer) {
  if (collection.type === "topic") {
    const topic = answer?.topics.find(({ name }) => name === collection.name);
    const health = answer?.topic_health?.find(({ name }) => name === collection.name);
    const problems = new Map(health?.unhealthy?.map((problem) => [problem.partition, problem]));
    const alive = new Set(answer?.nodes.filter((node) => node.state === "alive").map(({ id }) => id));
    return topic?.partitions.map((p) => ({ ...topicPartition(p, problems.get(p.partition), alive, !answer.leader), untracked: !health }));
  }
  return answer?.partition_list.map(kindPartition);
}

// kindPartition counts the running voters if there is no leader, because only a leader knows who has caught up.
function kindPartition(p) {
  const isUnknown = p.state === "unknown";
  const leader = isUnknown ? 0 : p.leader;
  const stored = leader ? (p.caught_up ?? []) : (p.voters ?? []).filter((id) => !p.down?.includes(id));
  return { ...partition(p.partition, leader, stored, p.replicas, p.moving), isUnknown, detail: p.detail, split: splitOf(p) };
}

// topicPartition prefers what the node has observed to the partition's record. That may name dead nodes, and stands still
// while the node is cut off from the majority.
function topicPartition(p, problem, alive, isCutOff) {
  const { state, detail } = problem ?? {};
  const isUnknown = isCutOff || state === "unknown" || (state !== "offline" && Boolean(p.leader) && !alive.has(p.leader));
  const leader = isUnknown || state === "offline" ? 0 : p.leader;
  const stored = problem && !isUnknown ? (problem.in_sync ?? []) : p.isr.filter((id) => alive.has(id));
  return { ...partition(p.partition, leader, stored, p.replicas, state === "moving"), isUnknown, state, detail };
}

// splitOf says why a partition was split off, if it was.
const splitOf = (p) => p.split_reason && `${p.filling ? "being split off" : "split off"}: ${p.split_reason}`;

function partition(index, leader, stored, wanted, moving) {
  const followers = stored.filter((id) => id !== leader).sort((a, b) => a - b);
  return { index, leader, stored: leader ? [leader, ...followers] : followers, missing: wanted.filter((id) => id !== leader && !stored.includes(id)), moving };
}

// sharesOf counts for each node the partitions that it leads and stores.
export function sharesOf(partitions, nodes) {
  const shares = new Map(nodes.map((node) => [node.id, { node, leads: 0, stores: 0 }]));
  const unknown = partitions.filter(({ isUnknown }) => isUnknown).length;
  const leaderless = partitions.filter(({ leader }) => !leader).length - unknown;
  for (const { leader, stored } of partitions) {
    for (const id of stored) {
      const share = shares.get(id);
      if (share) share.stores++;
      if (share && id === leader) share.leads++;
    }
  }
  const alive = ({ node, stores }) => stores > 0 || node.state === "alive";
  return { nodes: [...shares.values()].filter(alive), leaderless, unknown };
}

const groups = [
  [/^member_|^node_|^drain_|^peer_/, "nodes"],
  [/^leader_/, "elections"],
  [/^move_/, "moves"],
];

export const groupOf = (type) => groups.find(([pattern]) => pattern.test(type))?.[1] ?? "other";

const maxEvents = 300;
const burst = 5_000; // ms within which similar events become one entry

// addEvent adds an event to the entries, which begin with the newest one. A node that fails or returns can move a thousand partitions at
// once: the same change of several partitions is one entry. An election replaces the loss of the leader before it.
export function addEvent(entries, event) {
  const time = new Date(event.time);
  const place = event.type.startsWith("split_") ? undefined : event.partition ?? event.group; // each split has its own reason
  let outage = 0;
  if (event.type === "leader_elected") outage = endOutage(entries, event, place, time);
  const isBurst = (entry) => time - entry.time < burst && place !== undefined && sameChange(entry.event, event);
  const at = entries.slice(0, 20).findIndex(isBurst);
  const entry = at < 0 ? { id: event.id, event, places: new Map(), outage: 0 } : entries.splice(at, 1)[0];
  entry.time = time;
  entry.outage = Math.max(entry.outage, outage);
  if (place !== undefined && !entry.places.has(place)) entry.places.set(place, time);
  entries.unshift(entry);
  entries.length = Math.min(entries.length, maxEvents);
}

const sameCollection = (a, b) => a.kind === b.kind && a.topic === b.topic && (a.partition === undefined) === (b.partition === undefined);
const sameChange = (a, b) => a.type === b.type && a.node === b.node && sameCollection(a, b);

// endOutage removes the loss of a leader from the entries, and returns for how long there was none, in ms.
function endOutage(entries, event, place, time) {
  const at = entries.findIndex((entry) => entry.event.type === "leader_lost" && sameCollection(entry.event, event) && entry.places.has(place));
  if (at < 0) return 0;
  const { places } = entries[at];
  const outage = time - places.get(place);
  places.delete(place);
  if (!places.size) entries.splice(at, 1);
  return outage;
}

const listedPartitions = 8;

// messageOf describes an entry in a sentence.
export function messageOf({ event, places }) {
  if (places.size < 2 || event.partition === undefined) return event.message;
  const all = [...places.keys()].sort((a, b) => a - b);
  const rest = all.length - listedPartitions;
  const which = `${event.kind ?? event.topic}/${all.slice(0, listedPartitions).join(", ")}${rest > 0 ? ` and ${rest} more` : ""}`;
  switch (event.type) {
    case "leader_elected": return `node ${event.node} leads ${which}`;
    case "leader_lost": return `${which} have no leader`;
    case "in_sync_changed": return `the in-sync sets of ${which} have changed`;
    case "move_started": return `${which} move to other nodes${event.reason ? `: ${event.reason}` : ""}`;
    case "move_finished": return `${which} are on the wanted nodes`;
  }
  return event.message;
}
