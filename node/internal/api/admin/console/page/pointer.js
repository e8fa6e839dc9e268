// Which partition or node the user points to on the page about the cluster, with the mouse or the keyboard.

import { render, state } from "./state.js";

function pointTo(partition, node) {
  if (partition === state.partition && node === state.node) return;
  Object.assign(state, { partition, node });
  render();
}

const numberOf = (element, name) => (element ? Number(element.dataset[name]) : null);

document.addEventListener("pointerover", (event) => {
  pointTo(numberOf(event.target.closest("[data-partition]"), "partition"), numberOf(event.target.closest("[data-node]"), "node"));
});

// The arrow keys go through the partitions while the ring has the focus.
document.addEventListener("keydown", (event) => {
  if (!event.target.matches(".ring")) return;
  const all = [...event.target.querySelectorAll("[data-partition]")].map((element) => numberOf(element, "partition"));
  const at = all.indexOf(state.partition);
  const steps = {
    ArrowRight: at + 1, ArrowDown: at + 1, ArrowLeft: at < 0 ? all.length - 1 : at - 1, ArrowUp: at < 0 ? all.length - 1 : at - 1, Home: 0, End: all.length - 1,
  };
  if (event.key === "Escape") pointTo(null, null);
  else if (event.key in steps) pointTo(all.at(steps[event.key] % all.length), null);
  else return;
  event.preventDefault();
});

document.addEventListener("focusout", (event) => {
  if (event.target.matches(".ring")) pointTo(null, null);
});
