package docs_test

import (
	"strings"
	"testing"
)

// The system tests run the files, so the page must show exactly those.
func TestConnect_ShowsTheExampleFiles(t *testing.T) {
	page := read(t, "using/connect.md")
	for _, name := range []string{"java/Shop.java", "python/shop.py", "go/main.go"} {
		source := strings.ReplaceAll(read(t, "examples/connect/"+name), "\t", "    ")
		if !strings.Contains(page, "\n"+source+"```\n") {
			t.Errorf("using/connect.md differs from examples/connect/%s: copy the file, with 4 spaces for a tab", name)
		}
	}
}
