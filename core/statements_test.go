package core_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"testing"
)

// TestHeaders_OnlyDeclare keeps state changes out of if and switch headers, where a reader expects only a test. A
// header may declare variables, or assign a result to err or ok. It may not assign to anything else or make a bare
// call.
func TestHeaders_OnlyDeclare(t *testing.T) {
	fset := token.NewFileSet()
	for _, file := range goFiles(t, repository) {
		f, err := parser.ParseFile(fset, filepath.Join(repository, file), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, pos := range changesInHeaders(f) {
			t.Errorf("%s:%d: the header changes state; move that statement to a line of its own",
				file, fset.Position(pos).Line)
		}
	}
}

func TestChangesInHeaders(t *testing.T) {
	for statement, want := range map[string]int{
		"if a {}":                         0,
		"if n := f(); n > 0 {}":           0,
		"if _, err = f(); err != nil {}":  0,
		"if n, err = f(); err != nil {}":  1,
		"if x.unsaved = true; a {}":       1,
		"if a {} else if f(); b {}":       1,
		"switch x.n++; {}":                1,
		"switch x.n = 0; v := y.(type){}": 1,
	} {
		f, err := parser.ParseFile(token.NewFileSet(), "", "package p; func _() {"+statement+"}", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(changesInHeaders(f)); got != want {
			t.Errorf("%s: found %d state changes, want %d", statement, got, want)
		}
	}
}

// changesInHeaders returns the positions of the if and switch headers in f that change state.
func changesInHeaders(f *ast.File) (found []token.Pos) {
	ast.Inspect(f, func(n ast.Node) bool {
		var init ast.Stmt
		switch n := n.(type) {
		case *ast.IfStmt:
			init = n.Init
		case *ast.SwitchStmt:
			init = n.Init
		case *ast.TypeSwitchStmt:
			init = n.Init
		}
		if init != nil && !onlyDeclares(init) {
			found = append(found, init.Pos())
		}
		return true
	})
	return found
}

func onlyDeclares(s ast.Stmt) bool {
	assignment, ok := s.(*ast.AssignStmt)
	if !ok {
		return false
	}
	holdsState := func(e ast.Expr) bool {
		name, ok := e.(*ast.Ident)
		return !ok || !slices.Contains([]string{"_", "err", "ok"}, name.Name)
	}
	return assignment.Tok == token.DEFINE || !slices.ContainsFunc(assignment.Lhs, holdsState)
}
