package core_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strings"
	"testing"
)

// TestMutants_AreSeparateIfs keeps safety rules readable without their mutants. Outside tests, mutant.Enabled may
// only be the whole condition of a separate if statement, so that deleting that statement leaves the correct code.
func TestMutants_AreSeparateIfs(t *testing.T) {
	fset := token.NewFileSet()
	total := 0
	for _, file := range goFiles(t, repository) {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		f, err := parser.ParseFile(fset, filepath.Join(repository, file), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		valid, invalid := mutantUses(f)
		total += valid
		for _, pos := range invalid {
			t.Errorf("%s:%d: want a separate `if mutant.Enabled(mutant.X) { ... }` without init or else",
				file, fset.Position(pos).Line)
		}
	}
	if total == 0 {
		t.Error("found no mutants; is the working directory wrong?")
	}
}

// mutantUses counts the valid uses of mutant.Enabled in f and returns the positions of the others.
func mutantUses(f *ast.File) (valid int, invalid []token.Pos) {
	allowed, elseBranch := map[ast.Expr]bool{}, map[ast.Stmt]bool{}
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.IfStmt:
			elseBranch[n.Else] = true
			if call, ok := n.Cond.(*ast.CallExpr); ok && n.Init == nil && n.Else == nil && !elseBranch[n] {
				allowed[call.Fun] = true
			}
		case *ast.SelectorExpr:
			switch {
			case !named(n, "mutant", "Enabled"):
			case allowed[n]:
				valid++
			default:
				invalid = append(invalid, n.Pos())
			}
		}
		return true
	})
	return valid, invalid
}

func TestMutants_DetectsInvalidUses(t *testing.T) {
	for body, want := range map[string]int{
		"if M {}":                  0,
		"if a {} else { if M {} }": 0,
		"if !M {}":                 1,
		"if a && M {}":             1,
		"if M || a {}":             1,
		"if g(M) {}":               1,
		"if M {} else {}":          1,
		"if a {} else if M {}":     1,
		"if a := 1; M {}":          1,
		"switch { case M: }":       1,
		"a := M":                   1,
		"g := mutant.Enabled":      1,
	} {
		body = strings.ReplaceAll(body, "M", "mutant.Enabled(mutant.X)")
		f, err := parser.ParseFile(token.NewFileSet(), "", "package p; func f() {"+body+"}", 0)
		if err != nil {
			t.Fatal(err)
		}
		if _, invalid := mutantUses(f); len(invalid) != want {
			t.Errorf("%s: got %d invalid uses, want %d", body, len(invalid), want)
		}
	}
}
