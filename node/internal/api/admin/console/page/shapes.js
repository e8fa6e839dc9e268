// Which indexes a durable kind has, and whether it is a workflow.

import { get, kindPath } from "./api.js";
import { spelled } from "./dom.js";
import { link } from "./parts.js";
import { read } from "./reads.js";
import { keyUrl, runUrl } from "./routes.js";

const interval = 60_000;
const runIndexes = ["started", "phase", "attribute"]; // package workflow declares them

const shapes = new Map(); // the last answer, by kind

// readShape returns the indexes of a kind as the answer.
export function readShape(kind, every = interval) {
  const { error } = read(`indexes/${kind}`, async (signal) => shapes.set(kind, await get(kindPath(kind, ["indexes"]), signal)), every);
  return { answer: shapes.get(kind), error };
}

// isWorkflow is false until the shape of the kind has been read.
export const isWorkflow = (kind) => runIndexes.every((name) => shapes.get(kind)?.indexes.some((index) => index.name === name));

export const hasShape = (kind) => shapes.has(kind);

// keyLink leads to a key, or to the run that it is.
export const keyLink = (kind, key) => link(isWorkflow(kind) ? runUrl(kind, key) : keyUrl(kind, key), spelled(key));

// addressLink is keyLink for a key of any kind. The key is missing if the token may not see it.
export const addressLink = ({ kind, key }) => [kind, " ", key ? keyLink(kind, key) : "(hidden)"];
