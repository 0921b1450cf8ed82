package workload

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/net/kafka"
)

// A new API needs a client that sends it, or the sweeps say nothing about it. Running enough seeds to see every API
// would be slow, so the test looks for the code that builds each request.
func TestClients_BuildEveryServedRequest(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	built := map[string]bool{}
	builds := regexp.MustCompile(`&kmsg\.(\w+Request)\{|kmsg\.NewPtr(\w+Request)\(`)
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range builds.FindAllStringSubmatch(string(source), -1) {
			built[match[1]+match[2]] = true
		}
	}
	for _, api := range kafka.APIs() {
		if api.Key == kafka.KeySASLHandshake || api.Key == kafka.KeySASLAuthenticate {
			continue // the I/O layer serves these
		}
		if api.Key >= kafka.KeyCreateDelegationToken && api.Key <= kafka.KeyDescribeDelegationToken {
			continue // these have one response, and do not reach the core
		}
		if name := reflect.TypeOf(kmsg.RequestForKey(int16(api.Key))).Elem().Name(); !built[name] {
			t.Errorf("no client sends %s: build a kmsg.%s in a workload, and check its response", api.Name, name)
		}
	}
}
