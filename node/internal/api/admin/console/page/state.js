// The state of the page. Answers of the API and the user change it, and render shows it.

export const state = {
  route: null, // see routes.js
  status: null, // of the cluster
  members: null,
  sender: null, // the name and the role of the token
  at: null, // when the status was read
  error: null, // why it could not be read the last time
  needsToken: false,
  refused: false, // or why the token is refused
  connected: false, // to the events
  events: [], // the newest first
  filter: "all", // of the events
  colors: new Map(), // by node id
  partition: null, // that the user points to
  node: null, // that the user points to
  devNodes: null, // the nodes that the command dev runs; false under other commands
  followUntil: null, // when the page stops reading users' data again and again; null until somebody has chosen
  dialog: null, // the question before an action
  notice: null, // what the last action has done
};

export const isAdmin = () => state.sender.role === "admin";
export const mayReadStates = () => isAdmin() || state.sender.role.includes("+states");

// isTeam says whether the token is one for Kafka's clients. The node shows it only its own topics, groups and
// transactions, and neither the status nor the events.
export const isTeam = () => Boolean(state.sender?.role.startsWith("kafka:"));

// isReady says whether the page has what it needs to show more than a gate.
export const isReady = () => Boolean(state.status) || isTeam();

// isCutOff says whether the node lacks a majority. Its copy of the metadata may then be outdated, and is no evidence.
export const isCutOff = () => Boolean(state.status) && !state.status.leader;

// isAlive is true for a team, which sees no status.
export const isAlive = (id) => !state.status || state.status.nodes.some((node) => node.id === id && node.state === "alive");

export const nodeName = (id) => state.status?.nodes.find((node) => node.id === id)?.name || `node ${id}`;

// kindNamed returns the status of a kind, if the cluster has it.
export const kindNamed = (name) => state.status.kinds.find((kind) => kind.name === name);

let draw;
let scheduled = false;

export const drawWith = (f) => (draw = f);

// render shows the state before the browser draws the next frame.
export function render() {
  if (scheduled) return;
  scheduled = true;
  queueMicrotask(() => {
    scheduled = false;
    draw();
  });
}
