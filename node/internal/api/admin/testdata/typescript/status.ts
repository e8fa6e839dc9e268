// Prints the nodes of a cluster. The arguments are the URL of a node and a token. api.ts is generated from openapi.yaml.
import createClient from "openapi-fetch";
import type { operations, paths } from "./api.js";

declare const process: { argv: string[] };

type Status = operations["getStatus"]["responses"][200]["content"]["application/json"];

function describe(status: Status): string {
  return `cluster ${status.cluster_id}: ${status.nodes.map((n) => `node ${n.id.toFixed()} is ${n.state}`).join(", ")}`;
}

const [baseUrl, token] = process.argv.slice(2);
const client = createClient<paths>({ baseUrl, headers: { Authorization: `Bearer ${token}` } });
const { data, error } = await client.GET("/v1/status");
console.log(data ? describe(data) : error.code);

// This never runs. It shows that the types are precise enough to catch mistakes.
export function mistakes(status: Status) {
  // @ts-expect-error: there is no such state
  status.nodes[0].state = "asleep";
  // @ts-expect-error: the number of partitions is required
  client.POST("/v1/topics", { body: { name: "orders" } });
  // @ts-expect-error: the id of a node is a number
  client.GET("/v1/members/{node}/drain", { params: { path: { node: "one" } } });
}
