package compare

import (
	"encoding/json"
	"strconv"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// TestTLSConsume reads recent records over TLS. Kafka is limited to the cipher that Highwater negotiates, which is
// cheaper than its default, and the warm-up lets the JVM compile it.
func TestTLSConsume(t *testing.T) {
	files := target.NewCertificates(t, 1)
	both(t, setup{
		nodes: 1, properties: files.Properties, highwater: []string{"listeners=SSL://{address}"},
		kafka: []string{
			"listeners=SSL://{address},CONTROLLER://{controller}", "inter.broker.listener.name=SSL",
			"ssl.cipher.suites=TLS_AES_128_GCM_SHA256",
		},
	}, func(t *testing.T, c *target.Cluster) []figure {
		cmd := process.Command(t.Context(), highwater, "bench", "consume", "-b", c.Bootstrap(), "--from", "memory",
			"--partitions", "4", "--warmup", "15s", "--duration", "8s", "--limits-for", "0", "--output", "json",
			"--server-pid", strconv.Itoa(c.Nodes[0].PID()))
		cmd.Env = append(cmd.Env, "HIGHWATER_CLIENT_SECURITY_PROTOCOL=SSL",
			"HIGHWATER_CLIENT_SSL_TRUSTSTORE_LOCATION="+files.CA)
		var report struct {
			Rate      float64 `json:"bytes_per_s"`
			BrokerCPU float64 `json:"server_cpu_s_per_gb"`
			ClientCPU float64 `json:"client_cpu_s_per_gb"`
		}
		r := process.RunCommand(t, 5*time.Minute, cmd)
		if err := json.Unmarshal([]byte(r.Stdout), &report); err != nil || r.Code != 0 {
			t.Fatalf("bench consume: exit code %d, %v\n%s", r.Code, err, r.Stderr)
		}
		return []figure{
			{"TLS consume, MB/s", report.Rate / 1e6}, {"TLS consume, broker CPU s/GB", report.BrokerCPU},
			{"TLS consume, client CPU s/GB", report.ClientCPU},
		}
	})
}
