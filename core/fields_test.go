package core_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"testing"
)

// The largest types may lose fields, but not gain any. Never raise a limit.
func TestLargeTypes_DoNotGrow(t *testing.T) {
	for _, c := range []struct {
		dir, name string
		limit     int
	}{
		{"sim/world", "node", 49},
		{"sim/world", "World", 54},
		{"core/shard", "Shard", 53},
		{"core/broker", "metadataManager", 52},
		{"server/node", "Server", 50},
	} {
		switch n := countFields(t, c.dir, c.name); {
		case n > c.limit:
			t.Errorf("%s.%s has %d fields, but its limit is %d: keep new state in the package that needs it",
				c.dir, c.name, n, c.limit)
		case n < c.limit:
			t.Errorf("%s.%s has only %d fields: lower its limit of %d in this test", c.dir, c.name, n, c.limit)
		}
	}
}

// countFields returns the number of fields of a struct type. An embedded type counts as one.
func countFields(t *testing.T, dir, name string) int {
	paths, _ := filepath.Glob(filepath.Join(repository, dir, "*.go")) // The pattern is valid.
	for _, path := range paths {
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(f) {
			if spec, ok := n.(*ast.TypeSpec); ok && spec.Name.Name == name {
				return spec.Type.(*ast.StructType).Fields.NumFields()
			}
		}
	}
	t.Fatalf("%s has no type %s", dir, name)
	return 0
}
