.PHONY: build check test race lint fuzz bench sim e2e proto mutants upgrades release
FUZZTIME ?= 10s
KILLS ?= 10

build: ; CGO_ENABLED=0 go build -trimpath -ldflags='-s -w' -o bin/ ./node/rivven-node
check: ; bash .ci/run format lint quick
test: ; go test -tags long -timeout 60m ./...
race: ; go test -tags long -race -timeout 60m ./actors/... ./raftactor/... ./remote/... ./ringactor/... ./swimactor/... ./node ./node/internal/api/admin/... ./node/cli/...
lint: ; bash .ci/run lint lint_versus
fuzz: ; bash .ci/fuzz $(FUZZTIME)
bench: ; go test -run '^$$' -tags long -bench . -benchmem ./...
sim: ; go test -count=1 -v -timeout 60m ./testkit/internal/worlds -run '^Test(Cluster|Durable|Bank|Topics)$$' -testkit.seeds=150 -testkit.twice
e2e: ; go test -tags long -count=1 -v ./node/e2e -timeout 60m -e2e.kills=$(KILLS)
proto: ; bash .ci/proto
mutants: ; go test -count=1 -v -timeout 0 ./testkit/internal/mutants -run '^TestMutants$$' -mutants.all -mutants.folder='$(FOLDER)'
upgrades: ; bash .ci/run upgrades old_releases
release:
	bash .ci/run all
	go run -C node/deploy/release . -root $(CURDIR) -out $(CURDIR)/dist
