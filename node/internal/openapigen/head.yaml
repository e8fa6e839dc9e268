# The parts of openapi.yaml that belong to no operation and no Go type.
openapi: 3.1.0
info:
  title: rivven-node admin API
  version: "1"
  description: |
    Served by every node of a cluster, by default on 127.0.0.1:9094. Any node answers any request: writes and linearizable
    reads are forwarded to the leader. Every failure is an Error with a stable code. A write that is answered with the code
    unknown_outcome may or may not take effect: read before writing again. Without tokens, only the node's own user and
    root are served, except for /livez, /readyz and /metrics. Where tokens are configured, GET requests need the
    role read-only, all others and GET /v1/backup the role admin. Reading keys, locks and leases needs
    read-only+states. The messages and events of a kind need the role
    admin or a token for that kind. A token for prefixes may use keys, transactions, changes and locks within them, and
    its own leases. admin.health_address serves /livez, /readyz and
    /metrics alone, to anybody. On loopback there is /debug/pprof as well. All other routes refuse parameters, bodies
    and conditions of writes that are not described here.
  license:
    name: Apache-2.0
    identifier: Apache-2.0
servers:
  - url: http://127.0.0.1:9094
security:
  - {}
  - bearer: []
components:
  securitySchemes:
    bearer: {type: http, scheme: bearer, description: "The content of admin.token_file, if that is configured."}
  responses:
    Error:
      description: The request failed. The code is the reason.
      content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}
  schemas:
    NodeID: {type: integer, minimum: 0, description: The number of a node. 0 means none.}
    TopicName: {type: string, minLength: 1, maxLength: 249, pattern: "^[a-zA-Z0-9._-]+$"}
    Next: {type: string, description: The parameter after for the next page. Absent on the last one.}
    Unanswered: {type: array, items: {type: integer}, description: The partitions that did not answer.}
