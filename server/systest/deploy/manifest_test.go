package deploy

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// publish forwards a port of the host to a container.
func publish(t *testing.T, from, to string) {
	t.Helper()
	l, err := net.Listen("tcp", from)
	target.Must(t, err)
	t.Cleanup(func() { l.Close() })
	pipe := func(a, b net.Conn) {
		defer a.Close()
		io.Copy(a, b)
	}
	go func() {
		for outer, err := l.Accept(); err == nil; outer, err = l.Accept() {
			if inner, err := net.Dial("tcp", to); err != nil {
				outer.Close()
			} else {
				go pipe(inner, outer)
				go pipe(outer, inner)
			}
		}
	}()
}

func TestManifest_Compose(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "runs a cluster in network namespaces")
	var file struct {
		Services map[string]struct {
			Environment    map[string]string
			Ports, Volumes []string
			Healthcheck    struct{ Test []string }
		}
	}
	target.Must(t, yaml.Unmarshal([]byte(shipped(t, "compose.yaml")), &file))
	n := newNetwork(t)
	for name, s := range file.Services {
		c := n.add(t, name, readImage(t))
		for key, value := range s.Environment {
			c.env = append(c.env, key+"="+value)
		}
		for _, port := range s.Ports {
			i := strings.LastIndex(port, ":")
			publish(t, port[:i], c.ip+port[i:])
		}
		if !strings.HasSuffix(s.Volumes[0], ":"+c.volume) {
			t.Errorf("%s mounts %s, but the data is in %s", name, s.Volumes[0], c.volume)
		}
	}
	healthcheck := file.Services["broker-1"].Healthcheck.Test[1:]
	n.containers[0].start(t)
	if n.containers[0].command(t, healthcheck...).Run() == nil {
		t.Error("a broker without a quorum is healthy")
	}
	for _, c := range n.containers[1:] {
		c.start(t)
	}
	for _, c := range n.containers {
		target.Eventually(t, timeout, func() error { return c.command(t, healthcheck...).Run() })
	}
	run(t, highwater, "topic", "create", "t", "-p", "3", "-b", "localhost:19092")
	_, err := n.containers[0].highwater(t, "hello\n", "produce", "t", "-b", "broker-1:9092")
	target.Must(t, err)
	if got := run(t, highwater, "consume", "t", "-b", "localhost:29092"); got != "hello\n" {
		t.Errorf("the host consumed %q", got)
	}
	run(t, highwater, "cluster", "status", "-b", "localhost:39092")
	_, err = get("http://localhost:19644/console/")
	target.Must(t, err)
}

// statefulSet holds the fields that determine how a broker runs.
type statefulSet struct {
	Kind     string
	Metadata struct{ Name string }
	Spec     struct {
		ServiceName string `yaml:"serviceName"`
		Replicas    int
		Template    struct {
			Spec struct{ Containers []containerSpec }
		}
	}
}

type containerSpec struct {
	Args []string
	Env  []struct {
		Name, Value string
		From        struct {
			Field struct {
				Path string `yaml:"fieldPath"`
			} `yaml:"fieldRef"`
		} `yaml:"valueFrom"`
	}
	Ports []struct {
		Name   string
		Number int `yaml:"containerPort"`
	}
	Startup   probe `yaml:"startupProbe"`
	Readiness probe `yaml:"readinessProbe"`
	Liveness  probe `yaml:"livenessProbe"`
}

type probe struct {
	Get struct{ Path, Port string } `yaml:"httpGet"`
}

// addPod creates a pod with the name and environment that Kubernetes would give it.
func (s *statefulSet) addPod(t *testing.T, n *network, ordinal int) *container {
	t.Helper()
	name, spec := fmt.Sprintf("%s-%d", s.Metadata.Name, ordinal), s.Spec.Template.Spec.Containers[0]
	fields := map[string]string{
		"metadata.name": name, "metadata.namespace": "logs",
		"metadata.labels['apps.kubernetes.io/pod-index']": strconv.Itoa(ordinal),
	}
	c, values := n.add(t, name+"."+s.Spec.ServiceName+".logs.svc", readImage(t)), map[string]string{}
	for _, e := range spec.Env {
		value := fields[e.From.Field.Path] + regexp.MustCompile(`\$\(\w+\)`).ReplaceAllStringFunc(e.Value,
			func(reference string) string { return values[reference] })
		values["$("+e.Name+")"], c.env = value, append(c.env, e.Name+"="+value)
	}
	c.cmd = spec.Args
	return c
}

func (s *containerSpec) awaitProbes(t *testing.T, c *container) {
	t.Helper()
	ports := map[string]int{}
	for _, p := range s.Ports {
		ports[p.Name] = p.Number
	}
	for _, p := range []probe{s.Startup, s.Readiness, s.Liveness} {
		target.Eventually(t, timeout, func() error {
			_, err := get(fmt.Sprintf("http://%s:%d%s", c.ip, ports[p.Get.Port], p.Get.Path))
			return err
		})
	}
}

// The pods form a cluster, survive a rollout that replaces one volume, and scale up.
func TestManifest_Kubernetes(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "runs a cluster in network namespaces")
	var set statefulSet
	for documents := yaml.NewDecoder(strings.NewReader(shipped(t, "kubernetes.yaml"))); set.Kind != "StatefulSet"; {
		target.Must(t, documents.Decode(&set))
	}
	n, spec := newNetwork(t), set.Spec.Template.Spec.Containers[0]
	for i := range set.Spec.Replicas {
		set.addPod(t, n, i).start(t)
	}
	for _, c := range n.containers {
		spec.awaitProbes(t, c)
	}
	client := func(input string, args ...string) string {
		t.Helper()
		out, err := n.containers[0].highwater(t, input, args...)
		target.Must(t, err)
		return out
	}
	client("", "topic", "create", "t", "-p", "12")
	client(strings.Repeat(strings.Repeat("x", 100_000)+"\n", 240), "produce", "bulk")
	var want []string
	for i, c := range slices.Backward(n.containers) {
		want = append(want, strconv.Itoa(i))
		client(strconv.Itoa(i)+"\n", "produce", "t")
		c.stop(t)
		if i == 1 { // refilling takes several seconds
			c.env = append(c.env, "HIGHWATER_FOLLOWER_REPLICATION_THROTTLED_RATE=3000000")
			files, _ := filepath.Glob(filepath.Join(c.root, c.volume, "*"))
			for _, f := range files {
				target.Must(t, os.RemoveAll(f))
			}
		}
		c.start(t)
		spec.awaitProbes(t, c)
		// A rollout stops the next pod now, so the probes must have waited for the replicas and the vote.
		status, _ := c.highwater(t, "", "cluster", "status", "--output", "json")
		if strings.Contains(status, `"partitions-under`) || strings.Contains(status, `"voter-replaced"`) {
			t.Errorf("pod %d is ready too early: %s", i, status)
		}
	}
	fourth := set.addPod(t, n, 3)
	fourth.start(t)
	spec.awaitProbes(t, fourth)
	client("", "cluster", "reassign", "t=3,0,1", "--wait", "1m")
	got := strings.Fields(client("", "consume", "t"))
	slices.Sort(got)
	if !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		t.Errorf("consumed %q, want %q", got, want)
	}
}

// The package's configuration is valid as shipped, and with its commented settings.
func TestManifest_Properties(t *testing.T) {
	text := shipped(t, "package/server.properties")
	cluster := regexp.MustCompile(`(?m)^#(\w)`).ReplaceAllString(strings.Replace(text, "\nlisteners=", "\n# ", 1), "$1")
	for _, properties := range []string{text, cluster} {
		file := process.ConfigFile(t, properties)
		run(t, highwater, "config", "check", "--strict", file)
	}
}
