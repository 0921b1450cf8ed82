package deploy

import (
	"encoding/base64"
	"errors"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/server/systest/harness/cache"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

const (
	chart       = "../../../docs/deploy/chart"
	helmPackage = "kubernetes-helm=4.2"
)

func helm(t *testing.T, args ...string) process.Result {
	t.Helper()
	dir := cache.Dir(t, "helm", []byte(helmPackage), func(dir string) {
		cache.Run(t, dir, "micromamba", "create", "-qy", "-p", dir+"/env", "-c", "conda-forge", helmPackage)
	})
	return process.Run(t, timeout, dir+"/env/bin/helm", args...)
}

// render runs helm template with values in YAML.
func render(t *testing.T, values string, args ...string) process.Result {
	t.Helper()
	file := filepath.Join(t.TempDir(), "values.yaml")
	target.Must(t, os.WriteFile(file, []byte(values), 0o600))
	return helm(t, append([]string{"template", "highwater", chart, "--kube-version", "1.35.0", "-f", file}, args...)...)
}

// objects returns the objects that the chart renders, by kind and name.
func objects(t *testing.T, values string) map[string]map[string]any {
	t.Helper()
	r := render(t, values, "--set", "image=test", "--namespace", "logs")
	if r.Code != 0 {
		t.Fatal(r.Stderr)
	}
	found := map[string]map[string]any{}
	for documents := yaml.NewDecoder(strings.NewReader(r.Stdout)); ; {
		var object map[string]any
		err := documents.Decode(&object)
		if errors.Is(err, io.EOF) {
			return found
		}
		target.Must(t, err)
		found[object["kind"].(string)+"/"+object["metadata"].(map[string]any)["name"].(string)] = object
	}
}

const manifestHeader = `# Three brokers on Kubernetes 1.29 or later. Set the image and the sizes before applying it.
# It needs the Secrets highwater-tls, highwater-admin and highwater-metrics: see docs/operating/kubernetes.md.
# Clients in the cluster bootstrap from highwater-0.NAMESPACE.svc:9092, with SASL_SSL.
# Generated from the chart's defaults by: make system SUITE=deploy RUN=Chart ARGS=-update
`

func TestChart_PlainManifestIsCurrent(t *testing.T) {
	t.Parallel()
	r := render(t, "image: registry.example.com/highwater:VERSION", "--no-hooks")
	if r.Code != 0 {
		t.Fatal(r.Stderr)
	}
	manifest := regexp.MustCompile(`(?m)^(# Source: .*)?\n`).ReplaceAllString(r.Stdout, "")
	// Keys and passwords that are published would protect nothing.
	manifest = regexp.MustCompile(`---\napiVersion: v1\nkind: Secret\n([^-].*\n)+`).ReplaceAllString(manifest, "")
	golden.File(t, "../../../docs/deploy/kubernetes.yaml", manifestHeader+manifest)
}

func TestChart_Lint(t *testing.T) {
	t.Parallel()
	r := helm(t, "lint", "--strict", "--kube-version", "1.35.0", chart, "-f", "../container/testdata/values.yaml")
	if r.Code != 0 {
		t.Error(r.Stdout, r.Stderr)
	}
}

func TestChart_RejectsInvalidValues(t *testing.T) {
	t.Parallel()
	const sasl = "sasl: {secret: s}\n"
	for values, want := range map[string]string{
		"replica: 3":                  "'replica'",
		"tls: {enabled: true}":        "'enabled'",
		"replicas: three":             "/replicas",
		"replicas: 2":                 "the first 3 brokers are voters",
		"voters: 2":                   "/voters",
		"voters: 1":                   "set voters=3",
		"storage: {size: 100GB}":      "/storage/size",
		"storage: {volumes: 3}":       "raise shards",
		"resources: {limits: null}":   "/resources",
		"tls: {caSecret: ca}":         "set tls.secret",
		"config: {node.id: 1}":        "the chart sets node.id",
		"config: {num.shards: 1}":     "the chart sets num.shards",
		`config: {a: "b\nnode.id=1"}`: "/config/a",
		"backup: {url: /tmp}":         "/backup/url",
		"backup: {schedule: daily}":   "/backup/schedule",

		"backup: {url: 'file:///backups/a'}":                      "backup.claim",
		"external: {address: 'b{id}:9094'}":                       "set external.tlsSecret",
		"sasl: {generate: false}\nexternal: {address: 'b{id}:1'}": "without authentication",
		sasl + "external: {address: 'b{id}'}":                     "/external/address",
		sasl + "external: {address: 'b:9094'}":                    "the same for all brokers",
		sasl + "external: {address: 'b{id}:1', type: NodePort}":   "{id} in its port",
		sasl + "external: {address: 'b:909{id}', type: NodePort}": "from 30000 to 32767",
		sasl + "replicas: 11\nexternal: {address: 'b:1909{id}'}":  "broker 10 the port 190910",

		"resources: {limits: {cpu: 1500m}}":                     "lower the request",
		"resources: {requests: {memory: 5000000000}}":           "lower the request",
		"backup: {schedule: '0 25 * * *'}":                      `invalid field "25"`,
		"backup: {schedule: '0 3 * * 1,7'}":                     `invalid field "1,7"`,
		"backup: {credentialsSecret: s3}":                       "set backup.url",
		"config: {default.replication.factor: 4}":               "add brokers",
		"config: {log.retention.ms: 9223372036854775807}":       "put it in quotes",
		sasl + "config: {sasl.enabled.mechanisms: OAUTHBEARER}": "add SCRAM-SHA-512",
	} {
		if r := render(t, values, "--set", "image=test"); r.Code == 0 || !strings.Contains(r.Stderr, want) {
			t.Errorf("%s: exit code %d, want an error with %q:\n%s", values, r.Code, want, r.Stderr)
		}
	}
	for want, r := range map[string]process.Result{
		"image is required":     render(t, ""),
		"needs Kubernetes 1.35": render(t, "image: test\nracks: {enabled: true}", "--kube-version", "1.34.0"),
		"also a Service's name": helm(t, "template", "a.b", chart, "--set", "image=test"),
	} {
		if r.Code == 0 || !strings.Contains(r.Stderr, want) {
			t.Errorf("exit code %d, want an error with %q:\n%s", r.Code, want, r.Stderr)
		}
	}
}

func TestChart_IsSecureByDefault(t *testing.T) {
	t.Parallel()
	found, dir := objects(t, ""), t.TempDir()
	set := string(target.Value(yaml.Marshal(found["StatefulSet/highwater"])))
	for _, text := range []string{"INTERNAL:SASL_SSL,CONTROLLER:SSL,FORWARDED:SASL_PLAINTEXT", "StandardAuthorizer"} {
		if !strings.Contains(set, text) {
			t.Errorf("the StatefulSet lacks %q:\n%s", text, set)
		}
	}
	again := objects(t, "")
	for name, prefix := range map[string]string{"tls": "", "admin": "", "metrics": "metrics-"} {
		data := found["Secret/highwater-"+name]["data"].(map[string]any)
		if reflect.DeepEqual(data, again["Secret/highwater-"+name]["data"]) {
			t.Errorf("two releases get the same Secret %s", name)
		}
		for key, value := range data {
			content := target.Value(base64.StdEncoding.DecodeString(value.(string)))
			target.Must(t, os.WriteFile(filepath.Join(dir, prefix+key), content, 0o600))
		}
	}

	// The broker accepts the generated files with the settings of pod 0.
	var pod struct {
		Spec struct {
			Template struct {
				Metadata struct{ Annotations map[string]string }
				Spec     struct {
					Containers []struct {
						Env []struct{ Name, Value string }
					}
				}
			}
		}
	}
	target.Must(t, yaml.Unmarshal([]byte(set), &pod))
	local := strings.NewReplacer("/etc/highwater", dir, "/var/lib/highwater", t.TempDir(), "$(ID)", "0",
		"$(NAMESPACE)", "logs")
	var command []string
	for _, v := range pod.Spec.Template.Spec.Containers[0].Env {
		command = append(command, v.Name+"="+local.Replace(v.Value))
	}
	properties := local.Replace(pod.Spec.Template.Metadata.Annotations["highwater/server.properties"])
	run(t, "env", append(command, highwater, "config", "check", "--strict", process.ConfigFile(t, properties))...)

	for name := range objects(t, "tls: {generate: false}\nsasl: {generate: false}") {
		if strings.HasPrefix(name, "Secret/") {
			t.Errorf("a release without TLS and SASL has %s", name)
		}
	}
}

// These are the features that the suite container cannot run, because they need other software or a cloud.
func TestChart_RendersIntegrations(t *testing.T) {
	t.Parallel()
	found := objects(t, `
sasl: {secret: admin}
config: {log.retention.bytes: 100000000000, super.users: 'User:a\ops', sasl.enabled.mechanisms: "SCRAM-SHA-256,PLAIN"}
resources: {requests: {memory: 2100M}, limits: {cpu: 2000m, memory: 2Gi}}
external: {address: "b{id}.example.com:9094", annotations: {hostname: "b{id}.example.com"}, tlsSecret: public}
monitoring: {podMonitor: true, rules: true, dashboard: true, labels: {release: metrics}}
backup: {url: "s3://bucket/a", endpoint: "https://s3.example.com", credentialsSecret: s3,
  schedule: "*/15 1-5,23 ? * MON-fri"}`)
	for name, texts := range map[string][]string{
		"StatefulSet/highwater": {
			"log.retention.bytes=100000000000\n", `super.users=User:admin;User:a\\ops`, "value: SCRAM-SHA-256",
			"EXTERNAL://b$(ID).example.com:9094",
		},
		"Service/highwater-external-2": {"type: LoadBalancer", "hostname: b2.example.com", "pod-name: highwater-2"},
		"NetworkPolicy/highwater":      {"port: 9094"},
		"PodMonitor/highwater": {
			"release: metrics", "replacement: highwater/logs/highwater", "port: http", "name: highwater-metrics",
		},
		"CronJob/highwater-backup": {"s3://bucket/a", "https://s3.example.com", "name: s3"},
	} {
		got := string(target.Value(yaml.Marshal(found[name])))
		for _, text := range texts {
			if !strings.Contains(got, text) {
				t.Errorf("%s lacks %q:\n%s", name, text, got)
			}
		}
	}

	var rules map[string]any
	target.Must(t, yaml.Unmarshal([]byte(shipped(t, "monitoring/alerts.yml")), &rules))
	if got := found["PrometheusRule/highwater"]["spec"]; !reflect.DeepEqual(got, rules) {
		t.Errorf("the PrometheusRule differs from alerts.yml: %v", got)
	}
	dashboard := map[string]any{"highwater.json": shipped(t, "monitoring/dashboard.json")}
	if got := found["ConfigMap/highwater-dashboard"]["data"]; !reflect.DeepEqual(got, dashboard) {
		t.Errorf("the ConfigMap differs from dashboard.json: %v", got)
	}
}
