package s3

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

const garageConfig = `metadata_dir = "%[1]s/metadata"
data_dir = "%[1]s/data"
db_engine = "sqlite"
replication_factor = 1
rpc_bind_addr = %[2]q
rpc_public_addr = %[2]q
rpc_secret = %[3]q
[s3_api]
s3_region = "us-east-1"
api_bind_addr = %[4]q
`

// configureGarage makes s a Garage cluster of one node. That gets its layout and its key while it runs.
func (s *Server) configureGarage(t testing.TB, program, dir string) {
	config := filepath.Join(dir, "garage.toml")
	text := fmt.Sprintf(garageConfig, dir, process.FreeAddress(t), Secret, s.Address)
	target.Must(t, os.WriteFile(config, []byte(text), 0o600))
	s.args = []string{program, "-c", config, "server"}
	garage := func(ctx context.Context, line string) (string, error) {
		args := append([]string{"-c", config}, strings.Fields(line)...)
		out, err := exec.CommandContext(ctx, program, args...).Output()
		if err != nil {
			return "", fmt.Errorf("garage %s: %w", line, err)
		}
		return string(out), nil
	}
	s.setUp = func(ctx context.Context) error {
		address, err := garage(ctx, "node id --quiet")
		node, _, _ := strings.Cut(address, "@")
		for _, line := range []string{
			"layout assign --zone z --capacity 1G " + node, "layout apply --version 1",
			"key import --yes " + Key + " " + Secret, "key allow --create-bucket " + Key,
		} {
			if err == nil {
				_, err = garage(ctx, line)
			}
		}
		return err
	}
}
