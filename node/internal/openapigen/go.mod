module github.com/hupe1980/rivven-cluster/node/internal/openapigen

go 1.27.0

require (
	github.com/hupe1980/rivven-cluster v0.0.0
	github.com/invopop/jsonschema v0.14.0
	go.yaml.in/yaml/v4 v4.0.0
)

require (
	github.com/bahlo/generic-list-go v0.2.0 // indirect
	github.com/buger/jsonparser v1.8.0 // indirect
	github.com/pb33f/go-yaml v0.1.0 // indirect
	github.com/pb33f/ordered-map/v2 v2.3.2 // indirect
	go.opentelemetry.io/otel v1.48.0 // indirect
	golang.org/x/text v0.45.0 // indirect
)

replace github.com/hupe1980/rivven-cluster => ../../..
