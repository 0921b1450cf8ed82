package healing

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// copyOf returns a copy of the data directory of a running broker.
func copyOf(t *testing.T, b *process.Broker) string {
	data := t.TempDir() + "/data"
	b.Freeze(t)
	defer b.Thaw(t)
	if out, err := exec.CommandContext(t.Context(), "cp", "-a", b.Data, data).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return data
}

// expectExit starts a broker on data, and checks that it exits with the code and prints the text. It returns the
// address of its client listener.
func expectExit(t *testing.T, data string, id int32, voters []string, listener string, code int, text string) string {
	t.Helper()
	address := process.FreeAddress(t)
	r := process.Run(t, maxWait, highwater, "serve", "--data", data, "--node-id", fmt.Sprint(id), "--http", "off",
		"--quorum", strings.Join(voters, ","), "--listen", address+",CONTROLLER://"+listener,
		"--config", process.ConfigFile(t, withDefaults(nil)...))
	if r.Code != code || !strings.Contains(r.Stderr, text) {
		t.Fatalf("broker %d on %s: got the exit code %d, want %d and %q:\n%s", id, data, r.Code, code, text, r.Stderr)
	}
	return address
}

// epochsOf returns what changes when a broker registers or the quorum elects a leader.
func epochsOf(c *target.Cluster, s *admin.Cluster) string {
	registrations := 0
	for _, b := range c.Brokers {
		registrations += strings.Count(b.Output(), "broker registered")
	}
	return fmt.Sprintf("quorum epoch %d, %d registrations logged", s.Quorum.Epoch, registrations)
}

// The case is that of https://github.com/hashicorp/terraform-aws-consul/issues/85: a machine is cloned.
func TestCopy_DoesNotDisplaceItsOriginal(t *testing.T) {
	c := startSharded(t, 3)
	addObserver(t, c)
	_, verify := startLoad(t, c, lightLoad)
	c.Run(t, 0, "cluster reassign orders:0=4,1,2 --wait 1m")
	var copies []string
	for _, b := range c.Brokers {
		copies = append(copies, copyOf(t, b))
	}
	before := awaitStatus(t, c, "a healthy cluster", isHealthy)
	voters, epochs := votersOf(before.Quorum), epochsOf(c, before)
	expectExit(t, copies[3], 5, voters, process.FreeAddress(t), 1, "If it is a copy")

	for i, data := range copies {
		address := expectExit(t, data, int32(i+1), voters, process.FreeAddress(t), 78, "is a copy of the other")
		target.Eventually(t, maxWait, func() error {
			_, err := c.Try(t, 10, "cluster status", "duplicate-broker-id", address)
			return err
		})
	}
	// A cloned machine may have put its own address into the list of voters. One of these is a copy of the controller.
	for i, data := range copies[:3] {
		if err := os.Remove(data + "/refused-copy"); err != nil {
			t.Fatal(err)
		}
		id, listener := fmt.Sprint(i+1, "@"), process.FreeAddress(t)
		others := slices.DeleteFunc(slices.Clone(voters), func(v string) bool { return strings.HasPrefix(v, id) })
		expectExit(t, data, int32(i+1), append(others, id+listener), listener, 78, "is a copy of the other")
	}
	after := awaitStatus(t, c, "a status", func(*admin.Cluster) bool { return true })
	if got := epochsOf(c, after); got != epochs {
		t.Errorf("got %s, want %s as before the copies ran", got, epochs)
	}

	// A service manager may keep starting the copy until the original restarts.
	c.Brokers[3].Kill(t)
	expectExit(t, copies[3], 4, voters, process.FreeAddress(t), 78, "refused before")
	c.Brokers[3].Start(t)
	verify()
}

// The copy of the only voter can elect itself. Its configuration names its own address for the quorum.
func TestCopy_OfTheOnlyVoter(t *testing.T) {
	listener := process.FreeAddress(t)
	voter := newNode(t, 1, []string{"1@" + listener}, "{address},CONTROLLER://"+listener)
	voter.Start(t)
	c := &target.Cluster{
		Binary: highwater, Brokers: []*process.Broker{voter},
		Nodes: []target.Node{{Process: voter, Address: voter.Address}},
	}
	addObserver(t, c)
	data := copyOf(t, voter)
	listener = process.FreeAddress(t)
	expectExit(t, data, 1, []string{"1@" + listener}, listener, 78, "is a copy of the other")
	c.Run(t, 0, "topic create after --replication-factor 2")
	c.Run(t, 10, "cluster status", "duplicate-broker-id")
}
