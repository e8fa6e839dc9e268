// Rewinding a run: the dialog in which an operator prepares it, and the list of past rewinds. Only the run knows what is in the way, so the
// dialog asks it for a preview after each change, as a plan does.

import { attempt, kindPath, post } from "./api.js";
import { actionButton } from "./dialog.js";
import { h } from "./dom.js";
import { plural, sentence } from "./format.js";
import { button, callout, dotted, section, time } from "./parts.js";
import { isAdmin, render } from "./state.js";
import { nameOf } from "./timeline.js";

const effectSorts = ["activity", "call", "signal"];

const idChoices = [
  ["same", "The same id. A service that remembers it does nothing, but may repeat its old answer."],
  ["new", "A new id. The activity takes effect a second time."],
];

// declared removes the prefix with which the names of activities and methods are stored.
const declared = (name) => name.replace(/(^|\+)go\./g, "$1");

const choice = (text, attributes) => h("label", { class: "check", "data-key": attributes.value }, h("input", attributes), h("span", {}, text));
const choices = (key, legend, ...content) => h("fieldset", { "data-key": key }, h("legend", {}, legend), content);

// Draft is what the operator has chosen so far, with the run's answer to it.
class Draft {
  constructor(kind, id, run, targets) {
    Object.assign(this, { kind, id, lifetime: run.Lifetime, targets });
    this.aim(targets.findLast(({ outcome }) => outcome === "failed") ?? targets.at(-1));
  }

  // aim forgets the operator's consent, which was given for another step.
  aim(target) {
    Object.assign(this, { target, named: new Set(), idChoice: "", rewound: null, preview: null });
  }

  send(message, further) {
    const rewind = { To: this.target.name, Step: this.target.number, MayRepeat: [...this.named], ID: this.idChoice, Lifetime: this.lifetime };
    return post(kindPath(this.kind, ["keys", this.id, message]), { body: JSON.stringify({ Action: "rewind", Rewind: rewind, ...further }) });
  }

  async check() {
    const preview = (this.preview = {});
    Object.assign(preview, await attempt(() => this.send("_Plan")));
    if (this.preview === preview && preview.answer) this.rewound = preview.answer.Rewound;
    render();
  }

  get guard() {
    return this.preview?.answer?.Guard;
  }

  // apply can be repeated after an unknown outcome, because the run remembers the id of the plan.
  async apply(requestId) {
    const answer = await this.send("_Apply__Rewind", { Plan: `console-${requestId.slice(0, 12)}`, Guard: this.guard });
    return `The run “${this.id}” ${answer.Repeated ? "was already rewound by your earlier attempt" : `is rewound to step ${this.target.number}, ${nameOf(this.target)}`}.`;
  }
}

function targetField(draft) {
  const options = draft.targets.map((step, i) => h("option", { value: i, selected: step === draft.target }, `Step ${step.number}, ${nameOf(step)} (${step.outcome})`));
  const select = h("select", { name: "step", onchange: ({ target }) => draft.aim(draft.targets[target.value]) }, options);
  return h("label", { "data-key": "target" }, h("span", {}, "Activity to run again"), h("span", { class: "select" }, select));
}

function idField(draft) {
  const onchange = ({ target }) => Object.assign(draft, { idChoice: target.value, preview: null });
  const all = idChoices.map(([value, text]) => choice(text, { type: "radio", name: "id", value, checked: draft.idChoice === value, onchange }));
  if (draft.rewound?.Outcome === "succeeded") return choices("id", `${nameOf(draft.target)} has succeeded. Under which id should it run again?`, all);
  const isAsked = Boolean(draft.idChoice) || draft.preview?.answer?.Text?.includes("choose a new id");
  return isAsked && choices("id", "A step was compensated. Under which id should it run again?", all);
}

function effectsField(draft) {
  const effects = Map.groupBy((draft.rewound?.Shed ?? []).filter((group) => effectSorts.includes(group.Sort)), (group) => group.Name);
  const onchange = ({ target }) => {
    if (target.checked) draft.named.add(target.value);
    else draft.named.delete(target.value);
    draft.preview = null;
  };
  const all = [...effects].map(([name, groups]) => {
    const steps = groups.reduce((sum, group) => sum + group.Count, 0);
    return choice(`${declared(name)} (${groups[0].Sort}, ${plural(steps, "step")})`, { type: "checkbox", name: "repeat", value: name, checked: draft.named.has(name), onchange });
  });
  return all.length > 0 && choices("effects", "Tick a later step only if its effect may stay, may happen again, and undoes no earlier step.", all);
}

function verdict(draft) {
  const { answer, error } = draft.preview;
  const again = h("div", { class: "actions" }, button("Check again", () => (draft.preview = null)));
  if (error) return callout("unavailable", h("p", {}, h("strong", {}, "The run can't be asked: "), error.message), again);
  if (!answer) return h("p", { class: "quiet" }, "Asking the run…");
  if (answer.Reason) return callout("degraded", h("p", {}, h("strong", {}, "In the way: "), answer.Text), answer.Reason === "not_rewindable" ? again : h("p", {}, "Go back, and refresh the page."));
  const { Shed: shed, Signals: signals } = answer.Rewound;
  const steps = (shed ?? []).reduce((sum, group) => sum + group.Count, 0);
  return h("p", {}, h("strong", {}, "What would happen: "), `${answer.Summary}. The run discards ${plural(steps, "step")}`, signals ? `, and gets ${plural(signals, "signal")} again.` : ".");
}

export function rewindButton(kind, id, run, entries) {
  const targets = entries.filter(({ sort, outcome }) => sort === "activity" && (outcome === "done" || outcome === "failed"));
  if (!isAdmin() || run.Phase === "killed" || targets.length === 0) return null;
  const draft = new Draft(kind, id, run, targets);
  return actionButton("Rewind run", {
    question: `Rewind the run “${id}”?`,
    effect: "It runs an activity again, and goes on from there. Its later steps are discarded, and nothing undoes their effects. This can't be undone.",
    verb: "Rewind run",
    danger: true,
    fields() {
      if (!draft.preview) draft.check();
      return [targetField(draft), effectsField(draft), idField(draft), h("div", { class: "preview", role: "status", "data-key": "preview" }, verdict(draft))];
    },
    isIncomplete: () => !draft.guard,
    run: (_, requestId) => draft.apply(requestId),
  });
}

function pastRewind({ At: at, By: by, Plan: plan, Step: step = 0, Name: name, Was: was, Shed: shed }) {
  return h(
    "li",
    {},
    h("p", { class: "lead" }, `To step ${step}, ${declared(name)}`, time(at)),
    h("p", {}, sentence(`it had ${was}`), shed && ` Discarded without undoing: ${shed}.`),
    h("p", { class: "quiet" }, dotted([`by ${by ?? "an unnamed caller"}`, plan && `plan ${plan}`])),
  );
}

export const rewindsSection = ({ Rewinds: all }) => all && section("Rewinds", h("ul", { class: "entries" }, all.toReversed().map(pastRewind)));
