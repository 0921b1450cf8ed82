// Package kafka runs Apache Kafka's brokers, tools and Java clients for tests. It needs a JDK 17 or later and Maven,
// and downloads the release named in pom.xml on first use.
//
// Java processes inherit the test's environment, including JAVA_TOOL_OPTIONS, and log warnings to stderr.
package kafka

import (
	_ "embed" // for pom.xml
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/highwater-log/highwater/server/systest/harness/cache"
	"github.com/highwater-log/highwater/server/systest/harness/process"
)

//go:embed pom.xml
var pom []byte

// ClassPath returns a class path with Kafka's broker, clients, tools, Streams and Connect.
func ClassPath(t testing.TB) string {
	t.Helper()
	return filepath.Join(cache.Dir(t, "kafka", pom, func(dir string) {
		process.Must(t, os.WriteFile(filepath.Join(dir, "pom.xml"), pom, 0o644))
		cache.Run(t, dir, "mvn", "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory="+dir)
	}), "*")
}

// Java returns an unstarted java command with Kafka's class path. args are JVM options, a class and its arguments.
// The process is killed when the test ends.
func Java(t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	return java(t, ClassPath(t), args)
}

// Tool is Java for a class below org.apache.kafka.tools, such as "TopicCommand" or "consumer.ConsoleConsumer".
func Tool(t testing.TB, class string, args ...string) *exec.Cmd {
	t.Helper()
	return Java(t, append([]string{"org.apache.kafka.tools." + class}, args...)...)
}

// Source is Java for a source file whose main class has the file's name and no package. Compiled classes are cached.
// The file's directory is on the class path, for resources.
func Source(t testing.TB, file string, args ...string) *exec.Cmd {
	t.Helper()
	source, err := os.ReadFile(file)
	process.Must(t, err)
	class, jars := strings.TrimSuffix(filepath.Base(file), ".java"), ClassPath(t)
	classes := cache.Dir(t, class, append(source, pom...), func(dir string) {
		cache.Run(t, ".", "javac", "-proc:none", "-cp", jars, "-d", dir, file)
	})
	return java(t, jars+":"+classes+":"+filepath.Dir(file), append([]string{class}, args...))
}

func java(t testing.TB, classPath string, args []string) *exec.Cmd {
	args = append([]string{"-cp", classPath, "-Xmx1G", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"}, args...)
	cmd := exec.CommandContext(t.Context(), "java", args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // a test that times out runs no cleanup
	return cmd
}
