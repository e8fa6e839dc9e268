// The state of the page. Answers of the API and the user change it, and render shows it.

export const state = {
  route: null, // see routes.js
  status: null, // of the cluster
  members: null,
  sender: null, // the name and the role of the token
  at: null, // when the status was read
  error: null, // why it could not be read the last time
  needsToken: false,
  refused: false, // the token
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
