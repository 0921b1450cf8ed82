package schemas

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/cache"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// scripts is a directory of testdata, and the packages that its scripts use.
type scripts struct{ dir, fromPyPI, fromNPM string }

var (
	generators = scripts{
		dir: "generators",
		fromPyPI: "fastavro==1.15.0 grpcio-tools==1.86.1 jsonschema==4.26.0 msgspec==0.23.0 protobuf==7.37.1 " +
			"pydantic==2.14.4",
		fromNPM: "ajv@8.21.0 avsc@5.7.9 typebox@1.4.9 zod@4.6.7",
	}
	serializers = scripts{
		dir: "serializers",
		fromPyPI: "confluent-kafka[avro,json,protobuf]==2.16.2 cel-python==0.5.0 fastavro==1.14.0 " +
			"jsonschema==4.26.0 protobuf==7.37.1",
		fromNPM: "@confluentinc/schemaregistry@1.10.1 @bufbuild/protobuf@2.17.0",
	}
)

// runScript runs one of s, which reads JSON and prints a JSON array.
func runScript[T any](t *testing.T, s scripts, name string, input any) (output []T) {
	t.Helper()
	dir := cache.Dir(t, s.dir, []byte(s.fromPyPI+s.fromNPM), func(dir string) {
		cache.Run(t, dir, "python3", "-m", "venv", dir)
		cache.Run(t, dir, dir+"/bin/pip", strings.Fields("install --no-compile "+s.fromPyPI)...)
		cache.Run(t, dir, "npm", strings.Fields("install --prefix . --ignore-scripts --no-audit "+s.fromNPM)...)
	})
	program := "node"
	if strings.HasSuffix(name, ".py") {
		program = dir + "/bin/python"
	}
	cmd := exec.Command(program, filepath.Join("testdata", s.dir, name))
	cmd.Env = append(os.Environ(), "NODE_PATH="+dir+"/node_modules")
	cmd.Stdin = bytes.NewReader(target.Value(json.Marshal(input)))
	r := process.RunCommand(t, 10*time.Minute, cmd)
	if err := json.Unmarshal([]byte(r.Stdout), &output); r.Code != 0 || err != nil {
		t.Fatalf("%s: exit code %d, %v\n%s", name, r.Code, err, r.Stderr)
	}
	return output
}

// answerEach is runScript for a script that prints one result for each request.
func answerEach[T, Request any](t *testing.T, s scripts, name string, requests []Request) []T {
	t.Helper()
	results := runScript[T](t, s, name, requests)
	if len(results) != len(requests) {
		t.Fatalf("%s: got %d results for %d requests", name, len(results), len(requests))
	}
	return results
}

// readRequest is a schema for read.py or read.cjs.
type readRequest struct {
	Type   string   `json:"type"`
	Text   string   `json:"text"`
	Values []string `json:"values,omitempty"` // in JSON, for a JSON schema
}

// readResult is the answer to a readRequest.
type readResult struct {
	Error      string // why the schema cannot be parsed
	Valid      []bool // for each value
	Descriptor string // in base64, for Protobuf source
}
