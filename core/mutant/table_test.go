package mutant

import (
	"go/ast"
	"go/parser"
	"go/token"
	"testing"
)

// A constant without a row would never be enabled by a mutation test.
func TestAll_HasOneRowPerConstant(t *testing.T) {
	f, err := parser.ParseFile(token.NewFileSet(), "mutant.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	var constants []string // indexed by ID
	ast.Inspect(f, func(n ast.Node) bool {
		if spec, ok := n.(*ast.ValueSpec); ok {
			constants = append(constants, spec.Names[0].Name)
		}
		return true
	})
	for i, constant := range constants {
		id := ID(i)
		if got, _ := Named(id.String()); got != id {
			t.Errorf("%s has no row, or its name %q is not unique", constant, id)
		}
	}
	if got, want := len(All()), len(constants)-1; got != want {
		t.Errorf("got %d rows, want %d: one for each constant but None", got, want)
	}
}
