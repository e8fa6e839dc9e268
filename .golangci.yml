version: "2"

run:
  timeout: 40m # in the gate it gets only the processor time that the tests leave
  build-tags: [long]
  relative-path-mode: gomod

linters:
  default: none
  enable:
    - bidichk
    - bodyclose
    - copyloopvar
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
      - linters: [staticcheck]
        text: 'SA1019: filippo.io/age\.(ParseRecipients|GenerateX25519Identity)' # users have such keys, and every age reads them
      - linters: [unused]
        text: Signature\[In, Out\]\)\.signature # it is called through a generic interface, which the check can't follow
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
