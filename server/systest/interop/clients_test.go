package interop

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/highwater-log/highwater/server/systest/harness/cache"
	"github.com/highwater-log/highwater/server/systest/harness/kafka"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// driver returns the command for an action on the scenario's topic, installing the client if needed; see doc.go.
type driver func(e *env, action string, properties ...string) *exec.Cmd

var drivers = map[string]driver{
	"java":            javaDriver,
	"console":         consoleDriver,
	"kcat":            kcatDriver,
	"kafka-python":    program(python, "testdata/python/driver.py", "kafka-python"),
	"aiokafka":        program(python, "testdata/python/driver.py", "aiokafka"),
	"confluent-kafka": program(python, "testdata/python/driver.py", "confluent-kafka"),
	"kafkajs":         program(node, "testdata/node/driver.cjs", "kafkajs"),
	"platformatic":    program(node, "testdata/node/driver.cjs", "platformatic"),
	"sarama":          program(goDriver, "sarama"),
	"kafka-go":        program(goDriver, "kafka-go"),
	"franz-go":        program(goDriver, "franz-go"),
}

func program(command func(*env, ...string) *exec.Cmd, args ...string) driver {
	return func(e *env, action string, properties ...string) *exec.Cmd {
		return command(e, slices.Concat(args, []string{action, e.cluster.Bootstrap(), e.topic}, properties)...)
	}
}

func javaDriver(e *env, action string, properties ...string) *exec.Cmd {
	args := append([]string{action, e.cluster.Bootstrap(), e.topic}, properties...)
	return kafka.Source(e, "testdata/Driver.java", args...)
}

func consoleDriver(e *env, action string, properties ...string) *exec.Cmd {
	if action == "produce" {
		return tool(e, "ConsoleProducer", "--topic", e.topic, "--command-config", e.write(properties...),
			"--reader-property", "parse.key=true", "--reader-property", "key.separator= ")
	}
	return tool(e, "consumer.ConsoleConsumer", "--topic", e.topic, "--group", e.topic, "--from-beginning",
		"--command-config", e.write(properties...),
		"--formatter-property", "print.key=true", "--formatter-property", "key.separator= ")
}

func kcatDriver(e *env, action string, properties ...string) *exec.Cmd {
	args := []string{"-K", " ", "-F", e.write(properties...)}
	if action == "produce" {
		return kcat(e, append(args, "-P", "-t", e.topic)...)
	}
	return kcat(e, append(args, "-u", "-Z", "-X", "auto.offset.reset=earliest", "-G", e.topic, e.topic)...)
}

func tool(e *env, class string, args ...string) *exec.Cmd {
	return kafka.Tool(e, class, append([]string{"--bootstrap-server", e.cluster.Bootstrap()}, args...)...)
}

func kcat(e *env, args ...string) *exec.Cmd {
	return exec.Command("kcat", append([]string{"-b", e.cluster.Bootstrap()}, args...)...)
}

// contents concatenates the files that match a pattern.
func contents(e *env, pattern string) (all []byte) {
	files, err := filepath.Glob(pattern)
	target.Must(e, err)
	for _, file := range files {
		all = append(all, e.read(file)...)
	}
	return all
}

func python(e *env, args ...string) *exec.Cmd {
	const requirements = "testdata/python/requirements.txt"
	dir := cache.Dir(e, "python", contents(e, requirements), func(dir string) {
		cache.Run(e, ".", "python3", "-m", "venv", dir)
		cache.Run(e, ".", dir+"/bin/pip", "install", "--no-compile", "-r", requirements)
	})
	return exec.Command(dir+"/bin/python", args...)
}

func node(e *env, args ...string) *exec.Cmd {
	dir := cache.Dir(e, "node", contents(e, "testdata/node/*.json"), func(dir string) {
		target.Must(e, os.CopyFS(dir, os.DirFS("testdata/node")))
		const recent = "const [a, b] = process.versions.node.split('.'); process.exit(a * 1000 + +b >= 22022 ? 0 : 1)"
		if exec.Command("node", "-e", recent).Run() != nil {
			e.Log("@platformatic/kafka needs Node.js 22.22 or later; installing it with micromamba")
			cache.Run(e, dir, "micromamba", "create", "-y", "-p", dir+"/runtime", "-c", "conda-forge", "nodejs=22")
		}
		cache.Run(e, dir, "env", nodePath(dir), "npm", "ci", "--ignore-scripts", "--no-audit")
	})
	return exec.Command("env",
		append([]string{nodePath(dir), "NODE_PATH=" + dir + "/node_modules", "node"}, args...)...)
}

func nodePath(dir string) string { return "PATH=" + dir + "/runtime/bin:" + os.Getenv("PATH") }

func goDriver(e *env, args ...string) *exec.Cmd {
	dir := cache.Dir(e, "go-driver", contents(e, "testdata/go/*"), func(dir string) {
		cache.Run(e, "testdata/go", "go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", dir+"/driver")
	})
	return exec.Command(dir+"/driver", args...)
}
