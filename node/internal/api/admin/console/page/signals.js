// The fields in which an operator chooses a signal and writes its value. They come from the workflow's OpenAPI document.

import { kindPath } from "./api.js";
import { h } from "./dom.js";
import { field } from "./parts.js";
import { readPath } from "./reads.js";

// Every workflow takes these messages, and some that begin with an underscore. Its others are signals.
const commands = ["Start", "Execute", "Result", "Status", "Steps", "Cancel", "Kill", "Retry", "Schedule", "go.workflow.runtime.Schedule"];
const maxDepth = 4;

const resolved = (schema, schemas) => (schema?.$ref ? resolved(schemas[schema.$ref.split("/").at(-1)], schemas) : schema);

// blank returns the zero value of a schema, for the operator to fill in.
function blank(schema, schemas, depth = 0) {
  if (schema?.$ref) return blank(resolved(schema, schemas), schemas, depth);
  if (schema?.type !== "object") return { string: "", boolean: false, integer: 0, number: 0, array: [] }[schema?.type] ?? null;
  const fields = depth < maxDepth ? Object.entries(schema.properties ?? {}).filter(([, of]) => of.format !== "date-time") : [];
  return Object.fromEntries(fields.map(([name, of]) => [name, blank(of, schemas, depth + 1)]));
}

function signalsOf({ paths, components }) {
  const all = Object.entries(paths).filter(([, { post }]) => post).map(([path, { post }]) => ({ name: path.split("/").at(-1), schema: post.requestBody.content["application/json"].schema }));
  return all.filter(({ name }) => !commands.includes(name) && !name.startsWith("_")).map(({ name, schema }) => ({ name, isBoolean: resolved(schema, components.schemas)?.type === "boolean", value: JSON.stringify(blank(schema, components.schemas) ?? {}, null, 2) }));
}

// A boolean has no default, because "false" is an answer like any other.
function valueField({ name, value, isBoolean }) {
  const key = { "data-key": `value/${name}` };
  if (!isBoolean) return h("label", key, h("span", {}, "Value, as JSON"), h("textarea", { name: "value", rows: 5, spellcheck: "false" }, value));
  const options = [h("option", { value: "" }, "Choose one"), h("option", {}, "true"), h("option", {}, "false")];
  return h("label", key, h("span", {}, "Value"), h("span", { class: "select" }, h("select", { name: "value", required: true }, options)));
}

// signalForm returns a function that draws the fields.
export function signalForm(kind) {
  let chosen;
  return () => {
    const { answer, error } = readPath(kindPath(kind, ["openapi.json"]));
    const signals = answer ? signalsOf(answer) : [];
    if (!signals.length) {
      const why = answer ? "This workflow takes no signal, as far as this node knows." : error ? `The signals can't be read: ${error.message}.` : "Reading the signals…";
      return [h("p", { class: "quiet" }, why), field("Signal", "signal", "", { required: true }), valueField({ name: "", value: "{}" })];
    }
    const signal = signals.find(({ name }) => name === chosen) ?? signals[0];
    const select = h("select", { name: "signal", onchange: ({ target }) => (chosen = target.value) }, signals.map(({ name }) => h("option", { value: name, selected: name === signal.name }, name)));
    return [h("label", { "data-key": "choice" }, h("span", {}, "Signal"), h("span", { class: "select" }, select)), valueField(signal)];
  };
}
