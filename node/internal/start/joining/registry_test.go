package joining_test

import (
	"github.com/hupe1980/rivven-cluster/node/internal/start/joining"
	"github.com/hupe1980/rivven-cluster/node/internal/start/joining/registry"
)

func init() { joining.MetadataRegistry = registry.Metadata{} }
