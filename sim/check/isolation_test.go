package check

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A checker may read the configuration in a plan's header, but nothing that says which faults a run has. It reports a
// violation with its scope, and only the cluster issues and matches waivers. Only the ledger says what a
// partition may have lost.
func TestCheckers_DoNotKnowTheFaults(t *testing.T) {
	var files []string
	for _, dir := range []string{".", "external", "reference", "coordinators", "../scenario/mirror/model"} {
		found, _ := filepath.Glob(filepath.Join(dir, "*.go"))
		if len(found) == 0 {
			t.Fatalf("found no source files in %s", dir)
		}
		files = append(files, found...)
	}
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		for _, use := range faultKnowledge(t, name, nil) {
			t.Errorf("%s: a checker must report the violation with a scope, from the ledger if it has one", use)
		}
	}
	const bad = `package p; func f() { g(w.Plan().Faults, r.plan.Ops, h.Label, waiver.Set{}, rand.Label("")) }`
	if got := faultKnowledge(t, "bad.go", bad); len(got) != 4 {
		t.Errorf("found %q, want four uses", got)
	}
}

// faultKnowledge returns the places where a file selects something that reveals the faults.
func faultKnowledge(t *testing.T, name string, source any) (uses []string) {
	forbidden := []string{
		"Faults", "FaultsUntil", "Label", "Skews", "BadDisk", "HasBadDisk", "Inject", "OnPoint", "Injected", "Excused",
		"Stale", "OnFault", "fault.Fault", "waiver.Set", "waiver.Waiver",
		"waiver.Election", "waiver.Records", "waiver.Producers", "waiver.Damage", "waiver.Metadata", "waiver.Copy",
	}
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, name, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for node := range ast.Preorder(file) {
		x, ok := node.(*ast.SelectorExpr)
		if !ok {
			continue
		}
		owner := lastName(x.X)
		ofPlan := (owner == "Plan" || owner == "plan") && x.Sel.Name != "Header"
		if ofPlan || slices.Contains(forbidden, owner+"."+x.Sel.Name) ||
			owner != "rand" && slices.Contains(forbidden, x.Sel.Name) {
			uses = append(uses, positions.Position(x.Pos()).String()+": "+owner+"."+x.Sel.Name)
		}
	}
	return uses
}

// lastName returns the variable, field or method that an expression ends with, or "".
func lastName(x ast.Expr) string {
	switch x := x.(type) {
	case *ast.Ident:
		return x.Name
	case *ast.SelectorExpr:
		return x.Sel.Name
	case *ast.CallExpr:
		return lastName(x.Fun)
	}
	return ""
}
