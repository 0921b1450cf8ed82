package fault

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Each constant whose name begins with Do is an action, or an operation of the operator or the mirror.
func TestKinds_HaveARowForEachAction(t *testing.T) {
	operations := slices.Concat(operatorOperations,
		[]string{DoConfigure, DoSetState, DoCommitOffset, DoInspect, DoRepair, DoForce})
	paths, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	actions := 0
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			spec, ok := node.(*ast.ValueSpec)
			if !ok || !strings.HasPrefix(spec.Names[0].Name, "Do") {
				continue
			}
			value, _ := strconv.Unquote(spec.Values[0].(*ast.BasicLit).Value)
			if slices.Contains(operations, value) {
				continue
			}
			actions++
			if kind := kinds[value]; kind.Text == "" || kind.Disturbs == 0 {
				t.Errorf("%s: got the row %+v, want one with Text and Disturbs", spec.Names[0].Name, kind)
			}
		}
	}
	if actions != len(kinds) {
		t.Errorf("got %d constants, want one for each of the %d rows", actions, len(kinds))
	}
}
