// The start of the page. It draws the state, and moves the focus and the window as the user goes from page to page.

import { patch, visible } from "./dom.js";
import { frame, titleOf } from "./frame.js";
import { refresh } from "./live.js";
import { updateMounts } from "./mount.js";
import "./pointer.js";
import { startReads } from "./reads.js";
import { presentRoute } from "./routes.js";
import { drawWith, render, state } from "./state.js";

let arrived = false; // on another page, whose heading gets the focus
let aiming = true; // at the step or the node that the address names, until that has appeared

const sectionOf = (element) => element.closest('[tabindex="-1"]');

function moveFocus(before, section) {
  const dialog = document.querySelector("dialog");
  const target = aiming && document.querySelector("[data-target]");
  const heading = document.querySelector("h1[tabindex]");
  if (dialog && !dialog.shown) {
    dialog.shown = true; // it exists for a moment after the user has closed it
    dialog.showModal();
  } else if (state.needsToken && document.activeElement === document.body) document.getElementById("token").focus();
  else if (target) {
    aiming = false;
    target.scrollIntoView({ block: "nearest" });
    target.focus({ preventScroll: true });
  } else if (arrived) heading?.focus({ preventScroll: true });
  else if (!before.isConnected) (section?.isConnected ? section : heading)?.focus({ preventScroll: true });
  arrived = false;
}

drawWith(() => {
  const before = document.activeElement;
  const section = sectionOf(before);
  patch(document.getElementById("app"), frame());
  updateMounts();
  moveFocus(before, section);
  document.title = visible(titleOf());
  startReads();
});

addEventListener("hashchange", () => {
  const route = presentRoute();
  const section = sectionOf(document.activeElement);
  arrived = route.path !== state.route.path;
  aiming = true;
  if (arrived) {
    Object.assign(state, { followUntil: null, notice: null });
    scrollTo(0, 0);
  } else if (section?.getBoundingClientRect().top < 0) section.scrollIntoView(); // the next page of a list
  Object.assign(state, { route, dialog: null });
  render();
});

// The handlers of elements have changed the state by the time that an event gets here.
for (const type of ["click", "change", "submit"]) document.addEventListener(type, render);
document.addEventListener("submit", (event) => event.preventDefault(), { capture: true });

document.addEventListener("visibilitychange", () => {
  if (!document.hidden) refresh();
});

state.route = presentRoute();
render();
refresh();
