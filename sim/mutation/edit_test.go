package mutation

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"
)

const editedSource = `package p

var invariant, mutant, out interface {
	Violated(string)
	Enabled(int) bool
	Hit(string)
}

func f(a, b int, ok bool) (s string) {
	if a > b {
		invariant.Violated("a" + s)
	}
	if mutant.Enabled(1) {
		a = 0
	}
	unused := b
	if a < 1 && ok && unused == 2 || !ok {
		out.Hit("rare")
		a++
		return
	}
	return s + "x"
}
`

func TestEdits_CompileAndSpareInstrumentation(t *testing.T) {
	edits, err := Edits("p.go", []byte(editedSource))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, e := range edits {
		got = append(got, strings.TrimPrefix(e.String(), "p.go:"))
		positions := token.NewFileSet()
		f, err := parser.ParseFile(positions, e.File, e.Apply([]byte(editedSource)), 0)
		if err == nil {
			_, err = new(types.Config).Check("p", positions, []*ast.File{f}, nil)
		}
		if err != nil {
			t.Errorf("%s: %v", e, err)
		}
	}
	want := []string{
		"17: a < 1 && ok && unused == 2 || !ok => ((a < 1 && ok && unused == 2) && (!ok))",
		"17: a < 1 && ok && unused == 2 => (false && (a < 1 && ok && unused == 2))",
		"17: !ok => (false && (!ok))",
		"17: a < 1 && ok && unused == 2 => ((a < 1 && ok) || (unused == 2))",
		"17: unused == 2 => (true || unused == 2)",
		"17: a < 1 && ok => ((a < 1) || (ok))",
		"17: a < 1 => (true || a < 1)",
		"17: ok => (true || ok)",
		"17: a < 1 => a <= 1",
		"17: unused == 2 => unused != 2",
		"19: a++ => if false { a++ }",
		"20: return => if false { return }",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
