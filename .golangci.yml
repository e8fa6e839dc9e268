version: "2"

run:
  timeout: 15m
  relative-path-mode: gomod

linters:
  default: none
  enable:
    - bidichk
    - bodyclose
    - copyloopvar
    - depguard
    - durationcheck
    - errcheck
    - errorlint
    - forbidigo
    - funlen
    - govet
    - ineffassign
    - makezero
    - misspell
    - nilerr
    - nolintlint
    - revive
    - staticcheck
    - unconvert
    - unused
    - usestdlibvars
    - wastedassign

  settings:
    errcheck:
      exclude-functions: # these never fail
        - (*github.com/cespare/xxhash/v2.Digest).Write
        - (*github.com/cespare/xxhash/v2.Digest).WriteString
        - (hash.Hash).Write
    funlen:
      lines: 80
      statements: -1
      ignore-comments: true
    govet:
      enable-all: true
      disable:
        - fieldalignment # readers first; where size counts a benchmark says so
        - shadow         # "err" is shadowed on purpose
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      enable-all-rules: false
      rules:
        - name: blank-imports
        - name: context-as-argument
        - name: context-keys-type
        - name: dot-imports
        - name: error-naming
        - name: error-return
        - name: error-strings
        - name: errorf
        - name: exported
          arguments: [disableStutteringCheck]
        - name: increment-decrement
        - name: indent-error-flow
        - name: range
        - name: receiver-naming
        - name: superfluous-else
        - name: unexported-return
        - name: unreachable-code
        - name: var-declaration
    staticcheck:
      checks: ["all", "-ST1000", "-ST1003", "-ST1016", "-ST1020", "-ST1021", "-ST1022", "-QF*"]

    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.Sleep$
          pkg: ^time$
          msg: it guesses; use virtual time or wait for the event

    # Which package may import what. importlaw_test.go holds the same table, with the reasons, and covers tests.
    depguard:
      rules:
        actors:
          list-mode: strict
          files: ["**/actors/*.go", "**/actors/internal/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/internal/pacing/backoff$
            - github.com/hupe1980/rivven-cluster/actors/internal/oneshot$
            - github.com/asynkron/protoactor-go/actor$
            - github.com/asynkron/protoactor-go/eventstream$
            - github.com/asynkron/protoactor-go/extensions$
            - go.uber.org/zap
            - google.golang.org/protobuf
            - github.com/planetscale/vtprotobuf
        actors-live:
          list-mode: strict
          files: ["**/actors/live/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/actors$
            - github.com/hupe1980/rivven-cluster/actors/internal/oneshot$
            - github.com/asynkron/protoactor-go/actor$
            - github.com/asynkron/protoactor-go/eventstream$
            - github.com/asynkron/protoactor-go/extensions$
            - golang.org/x/sys
        vocabularies:
          list-mode: strict
          files: ["**/actors/consensus/**", "**/actors/membership/**", "**/actors/partition/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/actors$
            - github.com/asynkron/protoactor-go/actor$
            - github.com/asynkron/protoactor-go/eventstream$
            - github.com/asynkron/protoactor-go/extensions$
            - google.golang.org/protobuf
            - github.com/planetscale/vtprotobuf
        raftactor:
          list-mode: strict
          files: ["**/raftactor/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/internal/pacing/backoff$
            - github.com/hupe1980/rivven-cluster/internal/process/lowered$
            - github.com/hupe1980/rivven-cluster/internal/backups/retention$
            - github.com/hupe1980/rivven-cluster/internal/disk/checkpoint$
            - github.com/hupe1980/rivven-cluster/actors$
            - github.com/hupe1980/rivven-cluster/actors/consensus$
            - github.com/hupe1980/rivven-cluster/actors/membership$
            - github.com/hupe1980/rivven-cluster/actors/partition$
            - github.com/hupe1980/rivven-cluster/raftactor
            - github.com/asynkron/protoactor-go/actor$
            - github.com/asynkron/protoactor-go/eventstream$
            - github.com/asynkron/protoactor-go/extensions$
            - go.uber.org/zap
            - google.golang.org/protobuf
            - github.com/planetscale/vtprotobuf
            - go.etcd.io/raft/v3
        raftwire:
          list-mode: strict
          files: ["**/raftactor/wire/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/actors/consensus$
            - github.com/hupe1980/rivven-cluster/raftactor/logstore$
            - google.golang.org/protobuf
            - go.etcd.io/raft/v3/raftpb$
        raftmembers:
          list-mode: strict
          files: ["**/raftactor/members/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/actors/consensus$
            - github.com/hupe1980/rivven-cluster/raftactor/logstore$
            - github.com/hupe1980/rivven-cluster/raftactor/wire$
            - google.golang.org/protobuf
            - go.etcd.io/raft/v3
        raftguard:
          list-mode: strict
          files: ["**/raftactor/guard/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/raftactor/members$
            - github.com/hupe1980/rivven-cluster/raftactor/wire$
            - google.golang.org/protobuf
            - go.etcd.io/raft/v3
        rawnode:
          list-mode: strict
          files: ["**/raftactor/rawnode/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/raftactor/logstore$
            - github.com/hupe1980/rivven-cluster/raftactor/wire$
            - go.uber.org/zap
            - go.etcd.io/raft/v3
        raftpeers:
          list-mode: strict
          files: ["**/raftactor/peers/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/actors$
            - github.com/hupe1980/rivven-cluster/actors/consensus$
            - github.com/hupe1980/rivven-cluster/actors/membership$
        ticker:
          list-mode: strict
          files: ["**/raftactor/ticker/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/actors$
            - github.com/hupe1980/rivven-cluster/raftactor/wire$
            - github.com/asynkron/protoactor-go/actor$
            - google.golang.org/protobuf
        applier:
          list-mode: strict
          files: ["**/raftactor/applier/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/internal/disk/checkpoint$
            - github.com/hupe1980/rivven-cluster/internal/process/crashes$
            - github.com/hupe1980/rivven-cluster/internal/disk/fetch$
            - github.com/hupe1980/rivven-cluster/internal/disk/stored$
            - github.com/hupe1980/rivven-cluster/raftactor/internal/answers$
            - github.com/hupe1980/rivven-cluster/actors$
            - github.com/hupe1980/rivven-cluster/actors/consensus$
            - github.com/hupe1980/rivven-cluster/raftactor/logstore$
            - github.com/hupe1980/rivven-cluster/raftactor/snapshots$
            - github.com/hupe1980/rivven-cluster/raftactor/wire$
            - github.com/asynkron/protoactor-go/actor$
            - google.golang.org/protobuf
            - go.etcd.io/raft/v3/raftpb$
            - github.com/cespare/xxhash/v2$
        hosting:
          list-mode: strict
          files: ["**/raftactor/hosting/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/internal/pacing/backoff$
            - github.com/hupe1980/rivven-cluster/internal/disk/checkpoint$
            - github.com/hupe1980/rivven-cluster/internal/status/serving$
            - github.com/hupe1980/rivven-cluster/actors$
            - github.com/hupe1980/rivven-cluster/actors/consensus$
            - github.com/hupe1980/rivven-cluster/actors/partition$
            - github.com/hupe1980/rivven-cluster/raftactor$
            - github.com/hupe1980/rivven-cluster/raftactor/logstore$
            - github.com/hupe1980/rivven-cluster/raftactor/members$
            - github.com/hupe1980/rivven-cluster/raftactor/snapshots$
            - github.com/asynkron/protoactor-go/actor$
            - go.uber.org/zap
            - google.golang.org/protobuf
            - github.com/planetscale/vtprotobuf
        logstore:
          list-mode: strict
          files: ["**/raftactor/logstore/**", "!**/raftactor/logstore/storetest/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/internal/disk/boltfile$
            - github.com/hupe1980/rivven-cluster/internal/disk/filesystem$
            - github.com/hupe1980/rivven-cluster/actors$
            - github.com/hupe1980/rivven-cluster/actors/consensus$
            - github.com/hupe1980/rivven-cluster/actors/membership$
            - github.com/hupe1980/rivven-cluster/actors/partition$
            - github.com/hupe1980/rivven-cluster/raftactor/logstore
            - github.com/hupe1980/rivven-cluster/raftactor/internal/budget$
            - github.com/hupe1980/rivven-cluster/raftactor/internal/snapshots$
            - github.com/hupe1980/rivven-cluster/internal/disk/logbase$
            - github.com/hupe1980/rivven-cluster/internal/disk/snapshotpb$
            - github.com/asynkron/protoactor-go/actor$
            - github.com/asynkron/protoactor-go/eventstream$
            - github.com/asynkron/protoactor-go/extensions$
            - go.uber.org/zap
            - google.golang.org/protobuf
            - github.com/planetscale/vtprotobuf
            - go.etcd.io/bbolt
            - go.etcd.io/raft/v3/raftpb$
        snapshots:
          list-mode: strict
          files: ["**/raftactor/snapshots/**", "**/raftactor/internal/snapshots/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/internal/process/lowered$
            - github.com/hupe1980/rivven-cluster/internal/disk/checkpoint$
            - github.com/hupe1980/rivven-cluster/actors$
            - github.com/hupe1980/rivven-cluster/raftactor/logstore$
            - github.com/hupe1980/rivven-cluster/raftactor/internal/snapshots$
            - github.com/hupe1980/rivven-cluster/internal/disk/filesystem$
            - github.com/hupe1980/rivven-cluster/internal/disk/logbase$
            - github.com/hupe1980/rivven-cluster/internal/disk/snapshotpb$
            - github.com/asynkron/protoactor-go/actor$
            - go.uber.org/zap
            - go.etcd.io/raft/v3/raftpb$
            - google.golang.org/protobuf
        swimactor:
          list-mode: strict
          files: ["**/swimactor/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/actors$
            - github.com/hupe1980/rivven-cluster/actors/consensus$
            - github.com/hupe1980/rivven-cluster/actors/membership$
            - github.com/hupe1980/rivven-cluster/actors/partition$
            - github.com/hupe1980/rivven-cluster/swimactor/swim$
            - github.com/hupe1980/rivven-cluster/swimactor/wire$
            - github.com/asynkron/protoactor-go/actor$
            - github.com/asynkron/protoactor-go/eventstream$
            - github.com/asynkron/protoactor-go/extensions$
            - go.uber.org/zap
            - google.golang.org/protobuf
            - github.com/planetscale/vtprotobuf
        swim:
          list-mode: strict
          files: ["**/swimactor/swim/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/internal/pacing/backoff$
            - github.com/hupe1980/rivven-cluster/internal/pacing/priority$
        ringactor:
          list-mode: strict
          files: ["**/ringactor/*.go", "**/ringactor/internal/placement/manager/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/internal/text/jsonsplit$
            - github.com/hupe1980/rivven-cluster/internal/pacing/backoff$
            - github.com/hupe1980/rivven-cluster/internal/status/finding$
            - github.com/hupe1980/rivven-cluster/internal/process/crashes$
            - github.com/hupe1980/rivven-cluster/internal/status/schema$
            - github.com/hupe1980/rivven-cluster/internal/web/stopping$
            - github.com/hupe1980/rivven-cluster/actors$
            - github.com/hupe1980/rivven-cluster/actors/consensus$
            - github.com/hupe1980/rivven-cluster/actors/membership$
            - github.com/hupe1980/rivven-cluster/actors/partition$
            - github.com/hupe1980/rivven-cluster/ringactor
            - github.com/asynkron/protoactor-go/actor$
            - github.com/asynkron/protoactor-go/eventstream$
            - github.com/asynkron/protoactor-go/extensions$
            - go.uber.org/zap
            - google.golang.org/protobuf
            - github.com/planetscale/vtprotobuf
        gateway:
          list-mode: strict
          files: ["**/ringactor/internal/fronts/gateway/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/internal/text/jsonsplit$
            - github.com/hupe1980/rivven-cluster/internal/web/origin$
            - github.com/hupe1980/rivven-cluster/internal/web/sse$
            - github.com/hupe1980/rivven-cluster/internal/web/stopping$
            - github.com/hupe1980/rivven-cluster/internal/web/urlpath$
            - github.com/hupe1980/rivven-cluster/ringactor/internal/values/footprint$
            - github.com/hupe1980/rivven-cluster/actors$
            - github.com/hupe1980/rivven-cluster/actors/partition$
            - google.golang.org/protobuf
        ring:
          list-mode: strict
          files: ["**/ringactor/ring/**", "**/ringactor/placement/**", "!$test"]
          allow:
            - $gostd
            - github.com/cespare/xxhash/v2$
        router:
          list-mode: strict
          files: ["**/ringactor/router/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/internal/pacing/clientsession$
            - github.com/hupe1980/rivven-cluster/internal/pacing/backoff$
            - github.com/hupe1980/rivven-cluster/internal/pacing/priority$
            - github.com/hupe1980/rivven-cluster/internal/process/lowered$
            - github.com/hupe1980/rivven-cluster/ringactor/router/internal/relaypb$
            - github.com/hupe1980/rivven-cluster/actors$
            - github.com/hupe1980/rivven-cluster/actors/consensus$
            - github.com/hupe1980/rivven-cluster/actors/partition$
            - github.com/hupe1980/rivven-cluster/actors/live$
            - github.com/hupe1980/rivven-cluster/ringactor/durable$
            - github.com/hupe1980/rivven-cluster/ringactor/internal/wire/keymap$
            - github.com/hupe1980/rivven-cluster/ringactor/internal/sorts/messages$
            - github.com/hupe1980/rivven-cluster/ringactor/internal/wire/protocol$
            - github.com/hupe1980/rivven-cluster/ringactor/internal/serving/ordinary$
            - github.com/hupe1980/rivven-cluster/ringactor/internal/fronts/pubsub$
            - github.com/hupe1980/rivven-cluster/ringactor/internal/fronts/watch$
            - github.com/hupe1980/rivven-cluster/ringactor/metadata$
            - github.com/asynkron/protoactor-go/actor$
            - github.com/cespare/xxhash/v2$
            - go.uber.org/zap
            - google.golang.org/protobuf
        metadata:
          list-mode: strict
          files: ["**/ringactor/metadata/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/actors/consensus$
            - github.com/hupe1980/rivven-cluster/actors/partition$
            - github.com/hupe1980/rivven-cluster/ringactor/placement$
            - github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records$
            - github.com/hupe1980/rivven-cluster/ringactor/internal/storage/tree$
            - google.golang.org/protobuf
            - github.com/planetscale/vtprotobuf
        remote:
          list-mode: strict
          files: ["**/remote/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/internal/pacing/backoff$
            - github.com/hupe1980/rivven-cluster/internal/web/loopback$
            - github.com/hupe1980/rivven-cluster/actors$
            - github.com/hupe1980/rivven-cluster/actors/consensus$
            - github.com/hupe1980/rivven-cluster/actors/membership$
            - github.com/hupe1980/rivven-cluster/actors/partition$
            - github.com/hupe1980/rivven-cluster/actors/live$
            - github.com/hupe1980/rivven-cluster/remote
            - github.com/asynkron/protoactor-go/actor$
            - github.com/asynkron/protoactor-go/eventstream$
            - github.com/asynkron/protoactor-go/extensions$
            - go.uber.org/zap
            - google.golang.org/protobuf
            - github.com/planetscale/vtprotobuf
            - github.com/quic-go/quic-go
            - golang.org/x/net/ipv4
        remote-transport:
          list-mode: strict
          files: ["**/remote/transport/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/actors$
            - github.com/hupe1980/rivven-cluster/remote/internal/shorten$
            - google.golang.org/protobuf
        remote-wire:
          list-mode: strict
          files: ["**/remote/internal/wire/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/actors$
            - github.com/hupe1980/rivven-cluster/remote/transport$
            - github.com/hupe1980/rivven-cluster/remote/internal/shorten$
            - github.com/asynkron/protoactor-go/actor$
            - google.golang.org/protobuf
            - github.com/planetscale/vtprotobuf
        remote-delivery:
          list-mode: strict
          files: ["**/remote/internal/delivery/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/actors$
            - github.com/hupe1980/rivven-cluster/remote/transport$
            - github.com/hupe1980/rivven-cluster/remote/internal/shorten$
            - github.com/hupe1980/rivven-cluster/remote/internal/wire$
            - github.com/asynkron/protoactor-go/actor$
            - go.uber.org/zap
            - google.golang.org/protobuf
        remote-session:
          list-mode: strict
          files: ["**/remote/internal/session/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/internal/pacing/backoff$
            - github.com/hupe1980/rivven-cluster/actors$
            - github.com/hupe1980/rivven-cluster/remote/transport$
            - github.com/hupe1980/rivven-cluster/remote/internal/delivery$
            - github.com/hupe1980/rivven-cluster/remote/internal/shorten$
            - github.com/hupe1980/rivven-cluster/remote/internal/wire$
            - github.com/asynkron/protoactor-go/actor$
            - go.uber.org/zap
            - google.golang.org/protobuf
        remote-quictransport:
          list-mode: strict
          files: ["**/remote/internal/quictransport/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/actors$
            - github.com/hupe1980/rivven-cluster/remote
            - github.com/quic-go/quic-go
            - golang.org/x/net/ipv4
        remote-certs:
          list-mode: strict
          files: ["**/remote/certs/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/remote/internal/shorten$
        node:
          list-mode: lax
          files: ["**/node/**", "!$test"]
          deny:
            - pkg: github.com/hupe1980/rivven-cluster/testkit
              desc: the product never carries its test kit
        node-config:
          list-mode: strict
          files: ["**/node/config/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/actors$
            - github.com/hupe1980/rivven-cluster/internal/backups/bucket$
            - github.com/hupe1980/rivven-cluster/internal/backups/packing$
            - github.com/hupe1980/rivven-cluster/internal/text/spelling$
            - github.com/hupe1980/rivven-cluster/internal/web/loopback$
            - github.com/hupe1980/rivven-cluster/node/internal/wholefile$
            - github.com/hupe1980/rivven-cluster/remote/certs$
            - github.com/hupe1980/rivven-cluster/ringactor/metadata$
            - github.com/hupe1980/rivven-cluster/ringactor/ring$
            - github.com/hupe1980/rivven-cluster/swimactor/swim$
            - go.yaml.in/yaml/v4$
        node-client:
          list-mode: strict
          files: ["**/node/client/**", "**/node/coord/**", "**/node/internal/coordapi/**", "**/node/internal/coordwire/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/internal/pacing/backoff$
            - github.com/hupe1980/rivven-cluster/internal/status/finding$
            - github.com/hupe1980/rivven-cluster/internal/web/loopback$
            - github.com/hupe1980/rivven-cluster/internal/status/inspectwire$
            - github.com/hupe1980/rivven-cluster/internal/text/jsonsplit$
            - github.com/hupe1980/rivven-cluster/node/coord$
            - github.com/hupe1980/rivven-cluster/node/internal/coordapi$
            - github.com/hupe1980/rivven-cluster/node/internal/coordwire$
        node-coordinator:
          list-mode: strict
          files: ["**/node/internal/coordinator/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/node/client$
            - github.com/hupe1980/rivven-cluster/node/internal/configkeys$
            - github.com/hupe1980/rivven-cluster/internal/pacing/clientsession$
            - github.com/hupe1980/rivven-cluster/internal/pacing/backoff$
            - github.com/hupe1980/rivven-cluster/internal/pacing/priority$
            - github.com/hupe1980/rivven-cluster/actors$
            - github.com/hupe1980/rivven-cluster/actors/consensus$
            - github.com/hupe1980/rivven-cluster/actors/live$
            - github.com/hupe1980/rivven-cluster/node/events$
            - github.com/hupe1980/rivven-cluster/node/internal/coordapi$
            - github.com/hupe1980/rivven-cluster/ringactor/metadata$
            - github.com/hupe1980/rivven-cluster/ringactor/observer$
            - github.com/asynkron/protoactor-go/actor$
            - go.uber.org/zap
            - google.golang.org/protobuf
            - github.com/planetscale/vtprotobuf
        node-events:
          list-mode: strict
          files: ["**/node/events/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/node/internal/configkeys$
            - github.com/hupe1980/rivven-cluster/node/internal/plural$
            - github.com/hupe1980/rivven-cluster/actors$
            - github.com/hupe1980/rivven-cluster/actors/consensus$
            - github.com/hupe1980/rivven-cluster/actors/membership$
            - github.com/hupe1980/rivven-cluster/actors/partition$
            - github.com/hupe1980/rivven-cluster/node/bootstrap$
            - github.com/hupe1980/rivven-cluster/node/client$
            - github.com/hupe1980/rivven-cluster/remote$
            - github.com/hupe1980/rivven-cluster/ringactor/metadata$
            - github.com/asynkron/protoactor-go/actor$
            - github.com/asynkron/protoactor-go/eventstream$
            - google.golang.org/protobuf
        node-bootstrap:
          list-mode: strict
          files: ["**/node/bootstrap/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/actors$
            - github.com/hupe1980/rivven-cluster/actors/consensus$
            - github.com/hupe1980/rivven-cluster/raftactor/logstore$
            - github.com/hupe1980/rivven-cluster/ringactor/metadata$
            - github.com/asynkron/protoactor-go/actor$
            - go.uber.org/zap
            - google.golang.org/protobuf
            - github.com/planetscale/vtprotobuf
        testkit:
          list-mode: lax
          files: ["**/testkit/**"]
          deny:
            - pkg: github.com/hupe1980/rivven-cluster/node/cli$
              desc: the kit simulates nodes, not the command line
        testkit-world:
          list-mode: strict
          files: ["**/testkit/world/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/internal/pacing/backoff$
            - github.com/hupe1980/rivven-cluster/actors$
            - github.com/asynkron/protoactor-go/actor$
            - github.com/cespare/xxhash/v2$
            - github.com/orcaman/concurrent-map$
        testkit-await:
          list-mode: strict
          files: ["**/testkit/await/**", "!$test"]
          allow: [$gostd]
        testkit-network:
          list-mode: strict
          files: ["**/testkit/network/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/actors$
            - github.com/hupe1980/rivven-cluster/remote
            - github.com/hupe1980/rivven-cluster/testkit/world$
        testkit-disk:
          list-mode: strict
          files: ["**/testkit/disk/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/internal/disk/checkpoint
            - github.com/hupe1980/rivven-cluster/internal/disk/stored$
            - github.com/hupe1980/rivven-cluster/actors$
            - github.com/hupe1980/rivven-cluster/raftactor/logstore$
            - github.com/hupe1980/rivven-cluster/raftactor/snapshots$
            - github.com/hupe1980/rivven-cluster/testkit/world$
            - go.etcd.io/raft/v3/raftpb$
            - google.golang.org/protobuf
        testkit-check:
          list-mode: strict
          files: ["**/testkit/check/**", "!$test"]
          allow:
            - $gostd
            - github.com/hupe1980/rivven-cluster/actors
            - github.com/hupe1980/rivven-cluster/raftactor/logstore$
            - github.com/hupe1980/rivven-cluster/ringactor/metadata$
            - github.com/anishathalye/porcupine
            - github.com/cespare/xxhash/v2$
            - go.etcd.io/raft/v3/raftpb$
            - google.golang.org/protobuf

  exclusions:
    generated: strict
    rules:
      # In tests only: of what the test kit simulates, detlint finds that and more.
      - linters: [forbidigo]
        path-except: _test\.go$
      - linters: [funlen, errcheck, bodyclose, durationcheck, usestdlibvars]
        path: _test\.go$
      - linters: [staticcheck]
        path: _test\.go$
        text: SA4000|ST1013 # two calls that need not agree are compared; plain status codes read well
      # A comment has to be there and to be right, whatever its first word; constants explain themselves in blocks.
      - linters: [revive]
        text: should be of the form|exported const
      - linters: [revive]
        path: _test\.go$
        text: "exported|context-as-argument"

formatters:
  enable: [gofmt]
  exclusions:
    generated: strict

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
