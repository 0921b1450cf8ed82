package mutation

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
)

// Edit is a generated mutant: one replacement in one source file.
type Edit struct {
	File   string `json:"file"`
	Line   int    `json:"line"`
	Kind   string `json:"kind"`   // operator, operand or statement
	Offset int    `json:"offset"` // of Old, in bytes
	Old    string `json:"old"`
	New    string `json:"new"`
}

// String describes e in one line.
func (e Edit) String() string {
	oneLine := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	return fmt.Sprintf("%s:%d: %s => %s", e.File, e.Line, oneLine(e.Old), oneLine(e.New))
}

// Apply returns a copy of source, from which e was generated, with the replacement.
func (e Edit) Apply(source []byte) []byte {
	return slices.Concat(source[:e.Offset], []byte(e.New), source[e.Offset+len(e.Old):])
}

// otherOperator maps an operator to the one that a programmer is most likely to write by mistake.
var otherOperator = map[token.Token]token.Token{
	token.LSS: token.LEQ, token.LEQ: token.LSS, token.GTR: token.GEQ, token.GEQ: token.GTR,
	token.EQL: token.NEQ, token.NEQ: token.EQL, token.ADD: token.SUB, token.SUB: token.ADD,
	token.LAND: token.LOR, token.LOR: token.LAND,
}

// Edits returns the mutants of a Go source file, in a fixed order. Each changes an operator, removes the
// effect of one operand of && or ||, or drops a statement. Code that only checks or observes the broker is left alone:
// assertions, probes and the blocks of hand-written mutants.
//
// The removed code stays in place where it cannot run, so that its variables and imports remain in use.
func Edits(file string, source []byte) ([]Edit, error) {
	g := generator{file: file, source: source, positions: token.NewFileSet()}
	parsed, err := parser.ParseFile(g.positions, file, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for _, d := range parsed.Decls {
		if f, ok := d.(*ast.FuncDecl); ok && f.Body != nil && f.Name.Name != "String" {
			ast.Inspect(f.Body, g.visit)
		}
	}
	return g.edits, nil
}

type generator struct {
	file      string
	source    []byte
	positions *token.FileSet
	edits     []Edit
}

func (g *generator) visit(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.IfStmt:
		return n.Else != nil || !isInstrumentation(n.Cond) && !onlyInstruments(n.Body.List)
	case *ast.CallExpr:
		return !isInstrumentation(n)
	case *ast.BinaryExpr:
		g.changeExpression(n)
	case *ast.BlockStmt:
		g.dropStatements(n.List)
	case *ast.CaseClause:
		g.dropStatements(n.Body)
	}
	return true
}

func (g *generator) changeExpression(e *ast.BinaryExpr) {
	concatenates := e.Op == token.ADD && (isString(e.X) || isString(e.Y))
	if other, ok := otherOperator[e.Op]; ok && !concatenates {
		// The parentheses keep the grouping if the precedence changes.
		format := "%s %s %s"
		if other.Precedence() != e.Op.Precedence() {
			format = "((%s) %s (%s))"
		}
		g.add("operator", e, fmt.Sprintf(format, g.text(e.X), other, g.text(e.Y)))
	}
	neutral, ok := map[token.Token]string{token.LAND: "(true || %s)", token.LOR: "(false && (%s))"}[e.Op]
	if !ok {
		return
	}
	for _, operand := range []ast.Expr{e.X, e.Y} {
		if chain, ok := operand.(*ast.BinaryExpr); !ok || chain.Op != e.Op {
			g.add("operand", operand, fmt.Sprintf(neutral, g.text(operand)))
		}
	}
}

func (g *generator) dropStatements(list []ast.Stmt) {
	for _, s := range list {
		droppable := false
		switch s := s.(type) {
		case *ast.ExprStmt:
			droppable = !isInstrumentation(s.X)
		case *ast.AssignStmt:
			droppable = s.Tok != token.DEFINE
		case *ast.IncDecStmt:
			droppable = true
		case *ast.BranchStmt:
			droppable = s.Tok != token.FALLTHROUGH
		case *ast.ReturnStmt:
			droppable = len(s.Results) == 0
		}
		if droppable {
			g.add("statement", s, "if false { "+g.text(s)+" }")
		}
	}
}

func (g *generator) add(kind string, n ast.Node, replacement string) {
	at := g.positions.Position(n.Pos())
	g.edits = append(g.edits, Edit{
		File: g.file, Line: at.Line, Kind: kind, Offset: at.Offset, Old: g.text(n), New: replacement,
	})
}

func (g *generator) text(n ast.Node) string {
	return string(g.source[g.positions.Position(n.Pos()).Offset:g.positions.Position(n.End()).Offset])
}

func isString(e ast.Expr) bool {
	literal, ok := e.(*ast.BasicLit)
	return ok && literal.Kind == token.STRING
}

// isInstrumentation reports whether e is a probe or a cost counter, or refers to package invariant or mutant.
func isInstrumentation(e ast.Expr) bool {
	if call, ok := e.(*ast.CallExpr); ok {
		e = call.Fun
	}
	selector, ok := e.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	if pkg, ok := selector.X.(*ast.Ident); ok && (pkg.Name == "invariant" || pkg.Name == "mutant") {
		return true
	}
	return selector.Sel.Name == "Hit" || selector.Sel.Name == "Touch"
}

func onlyInstruments(list []ast.Stmt) bool {
	return !slices.ContainsFunc(list, func(s ast.Stmt) bool {
		call, ok := s.(*ast.ExprStmt)
		return !ok || !isInstrumentation(call.X)
	})
}
