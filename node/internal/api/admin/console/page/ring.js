// The ring of partitions: an arc for each partition, in the color of its leader, and thinner arcs inside for the other replicas.

import { s } from "./dom.js";
import { plural } from "./format.js";

const center = 220;
const leaderBand = [164, 196]; // radii
const replicaBand = 9; // width
const innermost = 104;
const maxSegments = 512; // further partitions are grouped by leader

const point = (radius, turn) => {
  const angle = 2 * Math.PI * turn - Math.PI / 2;
  return `${(center + radius * Math.cos(angle)).toFixed(2)} ${(center + radius * Math.sin(angle)).toFixed(2)}`;
};

// arc is the outline of a part of a band, between two angles in turns.
function arc([inner, outer], from, to) {
  const end = Math.min(to, from + 0.99999);
  const large = end - from > 0.5 ? 1 : 0;
  return `M${point(outer, from)}A${outer} ${outer} 0 ${large} 1 ${point(outer, end)}L${point(inner, end)}A${inner} ${inner} 0 ${large} 0 ${point(inner, from)}Z`;
}

// paint returns the class of an arc that belongs to a node. If the user points to a node, the arcs of the others fade.
const paint = ({ colors, node }, id) => `${colors.has(id) ? `owner-${colors.get(id)}` : "owner-none"}${node && node !== id ? " faded" : ""}`;

const leaderOf = ({ leader, isUnknown }, nameOf) => (leader ? `led by ${nameOf(leader)}` : isUnknown ? "leader unknown" : "no leader");

// troubleOf counts the partitions that no node is known to lead.
const troubleOf = ({ leaderless, unknown }) => [leaderless && `${leaderless} without leader`, unknown && `leader unknown for ${unknown}`].filter(Boolean).join(", ");

// describe says in words what a segment shows.
export function describe(partition, nameOf) {
  const leader = leaderOf(partition, nameOf);
  const followers = partition.stored.filter((id) => id !== partition.leader).map(nameOf);
  const parts = [leader];
  if (followers.length) parts.push(`${partition.leader ? "also " : ""}on ${followers.join(", ")}`);
  if (partition.missing.length) parts.push(`${partition.untracked || partition.isUnknown ? "not available" : "not in sync"} on ${partition.missing.map(nameOf).join(", ")}`);
  if (partition.moving) parts.push("moving");
  if (partition.detail) parts.push(partition.detail);
  if (partition.split) parts.push(partition.split);
  return parts.join("; ");
}

function segment(partition, position, count, options) {
  const { active, nameOf } = options;
  const from = position / count;
  const to = (position + 1) / count;
  const others = [...partition.stored.filter((id) => id !== partition.leader), ...partition.missing];
  const pitch = Math.min(replicaBand + 4, (leaderBand[0] - innermost) / Math.max(others.length, 1));
  const state = `${partition.index === active ? " active" : ""}${partition.moving ? " moving" : ""}`;
  return s(
    "g",
    {
      id: `partition-${partition.index}`, "data-key": `p${partition.index}`, "data-partition": partition.index, class: `segment${state}`,
      role: "option", "aria-selected": partition.index === active ? "true" : "false", "aria-label": `Partition ${partition.index}: ${describe(partition, nameOf)}`,
    },
    s("path", { class: `leader ${paint(options, partition.leader)}`, d: arc(leaderBand, from, to) }),
    others.map((id, i) => {
      const outer = leaderBand[0] - 5 - i * pitch;
      const missing = partition.missing.includes(id) ? " missing" : "";
      return s("path", { class: `replica ${paint(options, id)}${missing}`, d: arc([outer - pitch + 4, outer], from, to) });
    }),
  );
}

// labels are the numbers of some partitions, outside the ring.
function labels(partitions) {
  const count = partitions.length;
  const step = [1, 2, 4, 5, 8, 10, 16, 20, 32, 40, 50, 64].find((n) => count / n <= 24) ?? count;
  return partitions
    .filter((_, i) => i % step === 0)
    .map(({ index }, i) => {
      const [x, y] = point(leaderBand[1] + 13, (i * step + 0.5) / count).split(" ");
      return s("text", { class: "index", x, y, "aria-hidden": "true" }, String(index));
    });
}

function grouped(shares, total, options) {
  let from = 0;
  return shares.nodes.filter(({ leads }) => leads > 0).map(({ node, leads }) => {
    const to = from + leads / total;
    const path = s("path", { class: `leader ${paint(options, node.id)}`, d: arc(leaderBand, from, to) });
    from = to;
    return path;
  });
}

// ring returns the picture. options has the colors of the nodes, the partition to describe in the middle, the node to point out, and a
// function that returns the name of a node.
export function ring(collection, partitions, shares, options) {
  const active = partitions.find(({ index }) => index === options.active);
  const many = partitions.length > maxSegments;
  const lines = active
    ? [`${collection.name}/${active.index}`, leaderOf(active, options.nameOf), active.moving ? "moving" : plural(active.stored.length, "replica")]
    : [String(partitions.length.toLocaleString("en")), partitions.length === 1 ? "partition" : "partitions", troubleOf(shares)];
  const attributes = many
    ? { role: "img", "aria-label": `${plural(partitions.length, "partition")}, grouped by leader` }
    : { role: "listbox", tabindex: 0, "aria-label": `Partitions of ${collection.name}`, "aria-activedescendant": active ? `partition-${active.index}` : null };
  return s(
    "svg",
    { class: "ring", viewBox: `0 0 ${2 * center} ${2 * center}`, "data-key": collection.id, ...attributes },
    many ? grouped(shares, partitions.length, options) : [partitions.map((p, i) => segment(p, i, partitions.length, options)), labels(partitions)],
    s("text", { class: active ? "middle small" : "middle", x: center, y: center - 4, "aria-hidden": "true" }, lines[0]),
    s("text", { class: "below", x: center, y: center + 24, "aria-hidden": "true" }, lines[1]),
    s("text", { class: `below${active ? "" : " alarm"}`, x: center, y: center + 45, "aria-hidden": "true" }, lines[2]),
  );
}
