package node

import (
	"context"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/retry"
)

func awaitCondition(ctx context.Context, t *testing.T, what string, holds func() bool) {
	t.Helper()
	for !holds() {
		if retry.Sleep(ctx, 10*time.Millisecond) != nil {
			t.Fatal("timed out waiting until " + what)
		}
	}
}

func TestDeletedUser_IsDisconnectedFromEveryBroker(t *testing.T) {
	t.Parallel()
	ctx, voter := testContext(t), freeAddress(t)
	var servers []*Server
	for i, peer := range []string{voter, "127.0.0.1:0"} {
		servers = append(servers, startServer(t, t.TempDir(), saslSettings(t, fmt.Sprint("node.id=", i+1),
			"listener.security.protocol.map=CONTROLLER:PLAINTEXT",
			"controller.quorum.voters=1@"+voter, "listeners=SASL_PLAINTEXT://127.0.0.1:0,CONTROLLER://"+peer)...))
	}
	cl := dialClient(t, servers[0], asUser("admin", testPassword))
	setPassword := func(password string) {
		must(0, admin.SetPassword(ctx, cl, "alice", password, 4096))
		offset := servers[0].Image().Offset()
		awaitCondition(ctx, t, "broker 2 has it", func() bool { return servers[1].Image().Offset() >= offset })
	}
	login := func(user, password string) (sockets []net.Conn) {
		for _, s := range slices.Repeat(servers, 2) { // one connection for each worker
			socket := dialRaw(t, s)
			roundTrip[*kmsg.SASLHandshakeResponse](t, socket,
				&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
			roundTrip[*kmsg.SASLAuthenticateResponse](t, socket,
				&kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte("\x00" + user + "\x00" + password)})
			sockets = append(sockets, socket)
		}
		return sockets
	}
	wantServed := func(who string, sockets []net.Conn) {
		for i, socket := range sockets {
			if !responds(t, socket, frameOf(&kmsg.MetadataRequest{})) {
				t.Errorf("connection %d of %s was closed", i, who)
			}
		}
	}
	setPassword("old")
	alice, other := login("alice", "old"), login("admin", testPassword)
	setPassword("new")
	wantServed("a user with a new password", alice)

	must(0, admin.DeleteUser(ctx, cl, "alice"))
	setPassword("old")
	for _, socket := range alice {
		waitClosed(t, socket, "its user was deleted")
	}
	wantServed("another user", other)
	wantServed("the new user of that name", login("alice", "old"))

	socket := login("alice", "old")[1]
	req := &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{
		{Name: "alice", Mechanism: int8(event.ScramSHA256)}, {Name: "alice", Mechanism: int8(event.ScramSHA512)},
	}}
	if !responds(t, socket, frameOf(req)) || responds(t, socket, frameOf(&kmsg.MetadataRequest{})) {
		t.Error("a user who deletes itself must get that response, and no other")
	}
}

func TestUnregisteredBroker_LosesAccessUntilItIsAdmitted(t *testing.T) {
	t.Parallel()
	ctx, ca, voter := testContext(t), newCA(), freeAddress(t)
	settings := func(node event.NodeID, peer string) []string {
		return ca.settings(t, node, "controller.quorum.voters=1@"+voter,
			"listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://"+peer)
	}
	first, data := startServer(t, t.TempDir(), settings(1, voter)...), t.TempDir()
	second := startServer(t, data, settings(2, "127.0.0.1:0")...)
	dial := func() (net.Conn, error) {
		return second.peers.DialAs(ctx, 1, voter, &event.Identity{Principal: event.BrokerPrincipal})
	}
	kept := must(dial())
	defer kept.Close()
	stopServer(t, second)
	awaitCondition(ctx, t, "broker 2 is fenced", func() bool { return first.isFenced(2) })
	if !responds(t, kept, frameOf(&kmsg.MetadataRequest{})) {
		t.Fatal("a broker that is only fenced has lost its connection")
	}

	cl := dialClient(t, first)
	must(0, admin.UnregisterBroker(ctx, cl, 2))
	waitClosed(t, kept, "its broker was unregistered")
	if socket, err := dial(); err == nil {
		t.Error("the certificate of an unregistered broker is accepted", socket.Close())
	}

	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "2",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: metadata.CordonedDirs, Op: kmsg.IncrementalAlterConfigOpDelete},
		},
	}}}
	must(req.RequestWith(ctx, cl.Broker(1)))
	startServer(t, data, settings(2, "127.0.0.1:0")...)
	awaitCondition(ctx, t, "broker 2 is back", func() bool { return !first.isFenced(2) })
}
