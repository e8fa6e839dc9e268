# The parts of openapi.yaml that belong to no operation and no Go type.
openapi: 3.1.0
info:
  title: rivven-node admin API
  version: "1"
  description: |
    Served by every node of a cluster, by default on 127.0.0.1:9094. Any node answers any request: writes and linearizable
    reads are forwarded to the leader. Every failure is an Error with a stable code. A write that is answered with the code
    unknown_outcome may or may not take effect: read before writing again. Routes refuse parameters, bodies and
    conditions of writes that are not described here, except for probes, metrics and profiles.

    To authenticate, send the header `Authorization: Bearer TOKEN`, with a secret token or an OAuth access token.
    A cluster without tokens serves only the node's own user and root, except for /livez, /readyz and /metrics.
    admin.health_address serves those three routes to anybody. On loopback there is /debug/pprof as well.

    The token's role authorizes the request:

    - admin may use every route.
    - read-only may use the GET routes that return no users' data, except for backups, debug bundles, profiles and
      /v1/users. Reading keys, states, locks and leases needs read-only+states.
    - A role for kinds may call those kinds or follow their events.
    - A role for prefixes may use keys, transactions, changes and locks within them, and its own leases.
    - A role for Kafka clients may list and describe its own topics, groups and transactions. It may read the records
      of the topics that it may consume, and write to those that it may produce to.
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
