// Stopping, killing and restarting nodes, which only the command dev offers. The address of a node that is down stays open there, so the
// page can end the node that it came from.

import { get, post } from "./api.js";
import { actionButton } from "./dialog.js";
import { h } from "./dom.js";
import { chip } from "./parts.js";
import { read } from "./reads.js";
import { isAdmin, state } from "./state.js";

const interval = 5_000;
const timeout = 120_000; // a node drains before it stops

function readNodes() {
  if (state.devNodes === false) return;
  const { error } = read("dev", async (signal) => (state.devNodes = (await get("v1/dev/nodes", signal)).nodes), interval);
  if (error?.status === 404) state.devNodes = false;
}

const effects = {
  Stop: ["It hands over what it leads, and then stops.", "is stopped"],
  Kill: ["It ends at once, as in a crash. The other nodes elect new leaders if they are a majority.", "is killed"],
  Restart: ["It starts again with its data, and catches up.", "is restarted"],
};

function nodeButton({ id }, verb) {
  const [effect, done] = effects[verb];
  async function run() {
    state.devNodes = (await post(`v1/dev/nodes/${id}/${verb.toLowerCase()}`, { timeout })).nodes;
    return `Node ${id} ${done}.`;
  }
  return actionButton(verb, { question: `${verb} node ${id}?`, effect, verb, danger: verb === "Kill", run }, { "aria-label": `${verb} node ${id}` });
}

// devSection also works while no node runs, and so none can tell the role of the token.
export function devSection() {
  if (state.sender && !isAdmin()) return null;
  readNodes();
  if (!state.devNodes) return null;
  const row = (node) => h(
    "li",
    { "data-key": node.id },
    chip(node.id),
    h("span", {}, h("span", { class: "optional" }, `Node ${node.id} `), h("span", { class: node.running ? "quiet" : "fault" }, node.running ? "runs" : "doesn't run")),
    h("div", { class: "actions" }, (node.running ? ["Stop", "Kill", "Restart"] : ["Restart"]).map((verb) => nodeButton(node, verb))),
  );
  return h("section", { class: "dev", tabindex: -1, "aria-labelledby": "dev" }, h("h3", { id: "dev" }, "Try a failure"), h("p", { class: "quiet" }, "End a node of this development cluster, and watch the app go on."), h("ul", {}, state.devNodes.map(row)));
}
