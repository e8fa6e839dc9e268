// The room on each disk, for the page about the cluster.

import { h, s } from "./dom.js";
import { size } from "./format.js";
import { unansweredNote } from "./lists.js";
import { cards, empty, section, shown } from "./parts.js";
import { readPath } from "./reads.js";
import { nodeName } from "./state.js";

const interval = 10_000;

function usage(disk) {
  const used = Math.round(100 - (100 * disk.free) / disk.size);
  const bar = s("rect", { width: `${used}%`, height: "100%" });
  return [`${used} %`, s("svg", { class: disk.full ? "usage fault" : "usage", "aria-hidden": "true" }, bar)];
}

function row(disk) {
  const name = [nodeName(disk.node), h("span", { class: "quiet" }, ` ${disk.name}`)];
  const room = disk.full ? h("strong", { class: "fault" }, "full") : size(disk.room);
  return [`${disk.node}/${disk.name}`, [name, usage(disk), size(disk.size), room]];
}

function diskList(answer) {
  const columns = ["Disk", ["Used", "number"], ["Size", "number"], ["Disk space for logs", "number"]];
  const list = answer.disks.length ? cards(columns, answer.disks.map(row)) : empty("No node knows the size of its disk.");
  return [unansweredNote(answer), list];
}

export const disksSection = () => section("Disks", shown(readPath("v1/logs?limit=1", interval), diskList));
