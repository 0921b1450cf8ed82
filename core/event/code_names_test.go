package event

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

// TestCode_String checks that every positive code that the package declares has the name that clients know.
func TestCode_String(t *testing.T) {
	want := map[Code]string{
		CodeUnknownServer:       "UNKNOWN_SERVER_ERROR",
		CodeNone:                "NONE",
		CodeNotLeaderOrFollower: "NOT_LEADER_OR_FOLLOWER", // kerr has the name from before Kafka 2.6.
		9999:                    "ERROR_9999",
	}
	for _, code := range declaredCodes(t) {
		if want[code] == "" {
			want[code] = kerr.TypedErrorForCode(int16(code)).Message
		}
	}
	if len(want) < 100 {
		t.Fatalf("found only %d codes", len(want))
	}
	for code, name := range want {
		if got := code.String(); got != name {
			t.Errorf("code %d is printed as %s, want %s", code, got, name)
		}
	}
}

// declaredCodes returns the values of the constants of type Code that are written as a plain number.
func declaredCodes(t *testing.T) (codes []Code) {
	files, _ := filepath.Glob("*.go")
	for _, file := range files {
		f, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(f) {
			spec, ok := node.(*ast.ValueSpec)
			if !ok || len(spec.Values) != 1 {
				continue
			}
			typeName, _ := spec.Type.(*ast.Ident)
			literal, _ := spec.Values[0].(*ast.BasicLit)
			if typeName != nil && typeName.Name == "Code" && literal != nil {
				n, _ := strconv.Atoi(literal.Value)
				codes = append(codes, Code(n))
			}
		}
	}
	return codes
}
