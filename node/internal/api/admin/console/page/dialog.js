// The question before an action, and the notice after it.

import { attempt } from "./api.js";
import { h } from "./dom.js";
import { sentence } from "./format.js";
import { refresh } from "./live.js";
import { button, symbol, withCommands } from "./parts.js";
import { renew, setFollowing } from "./reads.js";
import { render, state } from "./state.js";

const newId = () => [...crypto.getRandomValues(new Uint8Array(16))].map((byte) => byte.toString(16).padStart(2, "0")).join("");

// actionButton returns a button that asks a question. The action has:
//
//   - question, and effect, which says what will happen
//   - verb, for the button that confirms it, and danger if it can't be undone
//   - fields, an optional function that returns those of a form
//   - isIncomplete, an optional function that says whether the form can't be confirmed yet
//   - run, which gets the form's values and a request id, and returns what it has done
export const actionButton = (text, action, attributes) => button(text, () => Object.assign(state, { dialog: { ...action, key: newId(), id: newId() }, notice: null }), { "aria-haspopup": "dialog", ...attributes });

// A request may have taken effect if the node or a proxy has given up waiting, or if there was no answer at all.
const isUnknown = (error) => error.status === 0 || error.status === 502 || error.status === 504;

const isBlocked = (asked) => asked.busy || asked.isIncomplete?.();

async function confirm(asked, form) {
  if (isBlocked(asked)) return;
  Object.assign(asked, { busy: true, error: null });
  const { answer, error } = await attempt(() => asked.run(new FormData(form), asked.id));
  Object.assign(asked, { busy: false, error });
  if (error && !isUnknown(error)) asked.id = newId();
  const isOpen = state.dialog === asked; // the user may have left
  if (!error || !isOpen) state.notice = error ? { level: "unavailable", text: faultOf(error) } : { level: "healthy", text: answer };
  if (!error && isOpen) {
    form.closest("dialog").close();
    setFollowing(true); // what the action has set off comes later
  }
  renew();
  refresh();
  render();
}

const faultOf = (error) => `${sentence(error.message)}${isUnknown(error) ? " It is unknown whether the action has taken effect." : ""}`;

function onclose(asked) {
  if (state.dialog === asked) state.dialog = null;
  render();
}

export function dialog() {
  const asked = state.dialog;
  if (!asked) return null;
  const { audited, name } = state.sender ?? {};
  return h(
    "dialog",
    { "data-key": asked.key, "aria-labelledby": "question", "aria-describedby": "effect", onclose: () => onclose(asked) },
    h(
      "form",
      { onsubmit: (event) => confirm(asked, event.target) },
      h("h2", { id: "question" }, asked.question),
      h("p", { id: "effect" }, asked.effect),
      h("div", {}, asked.fields?.()),
      h("div", { role: "alert", class: "fault" }, asked.error && withCommands(faultOf(asked.error))),
      state.sender && h("small", {}, audited ? `The audit stream records this${name ? ` under the name ${name}` : ""}.` : "This node has no audit file, so nothing records who did this."),
      h(
        "div",
        { class: "actions" },
        button("Go back", (event) => event.target.closest("dialog").close(), { autofocus: true }),
        h("button", { type: "submit", class: asked.danger ? "primary danger" : "primary", "aria-disabled": isBlocked(asked) ? "true" : null }, asked.busy ? "Waiting…" : asked.verb),
      ),
    ),
  );
}

export function notice() {
  const { level, text } = state.notice ?? {};
  return h("div", { class: "notice", role: "status", "data-key": "notice" }, text && h("p", {}, symbol(level), h("span", {}, text), button("Dismiss", () => (state.notice = null))));
}
