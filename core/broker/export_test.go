package broker

import "github.com/highwater-log/highwater/core/rand"

// Tiny is brokertest.Tiny. Importing that package from here would be a cycle, so tiny_test.go injects it.
var Tiny func(*rand.Source) Config
