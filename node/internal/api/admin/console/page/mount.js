// Views that draw themselves into an element of the page, which the page then leaves alone.

import { h } from "./dom.js";

const starts = new Map(); // by key, for the elements of the page that is being drawn
const stops = new Map(); // by element

// mounted returns the place for a view. start gets the element once that is in the document, and returns a function
// that stops the view. That is called when the page no longer has a place with this key.
export function mounted(key, start) {
  starts.set(key, start);
  return h("div", { "data-key": key, "data-mounted": true });
}

// updateMounts is called after the page has been drawn.
export function updateMounts() {
  for (const [element, stop] of stops) {
    if (element.isConnected) continue;
    stops.delete(element);
    stop();
  }
  for (const element of document.querySelectorAll("[data-mounted]")) {
    if (!stops.has(element)) stops.set(element, starts.get(element.dataset.key)(element));
  }
  starts.clear();
}
