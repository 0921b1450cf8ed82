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

// A copy in a user's module must run its tests without this repository's variables.
func TestTutorials_SkipNothing(t *testing.T) {
	for _, name := range []string{"sim/world/example", "sim/world/failover", "core/replica/failover"} {
		if strings.Contains(read(t, "../"+name+"_test.go"), "testsize.") {
			t.Errorf("%s_test.go depends on TEST_SIZE, but testing/applications.md tells users to copy it", name)
		}
	}
}
