package node

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/api/authztest"
	"github.com/highwater-log/highwater/server/config"
)

var aclSettings = []string{
	"num.shards=2", "authorizer.class.name=" + acl.StandardAuthorizer, "super.users=" + event.Anonymous,
	"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
	"group.consumer.assignment.interval.ms=0",
}

const tenantHost = "192.0.2.1"

func dialTenant(t *testing.T, s *Server, host string) net.Conn {
	socket := must(s.DialAs("User:tenant", host)(t.Context(), "tcp", InternalSeed))
	t.Cleanup(func() { socket.Close() })
	return socket
}

// explains reports whether resp names the missing permission, if any part of it with the code has a message field.
func explains(resp kmsg.Response, code event.Code) bool {
	text := string(must(json.Marshal(resp)))
	hasField := regexp.MustCompile(fmt.Sprintf(`"ErrorCode":%d,[^{}]*"ErrorMessage"`, code)).MatchString(text)
	return !hasField || strings.Contains(text, "User:tenant lacks ")
}

func TestACLs_EveryAPIAllowedAndDenied(t *testing.T) {
	t.Parallel()
	s := startServer(t, t.TempDir(), aclSettings...)
	cl := dialClient(t, s)
	fixture := authztest.Prepare(t, cl)
	trials, acls := authztest.Trials(t)
	must(admin.CreateACLs(t.Context(), cl, acls...))
	must(kadm.NewClient(cl).DescribeTransactions(t.Context(), authztest.Name)) // starts the coordinator
	sockets, stranger := map[string]net.Conn{}, dialTenant(t, s, tenantHost)
	newest := map[kmsg.Key]int16{}
	for _, trial := range trials {
		newest[trial.Key] = max(newest[trial.Key], trial.Version)
	}
	for _, trial := range trials {
		if sockets[trial.Host] == nil {
			sockets[trial.Host] = dialTenant(t, s, trial.Host)
		}
		req := fixture.Request(trial)
		resp := roundTrip[kmsg.Response](t, sockets[trial.Host], req)
		trial.Check(t, authztest.OutcomeOf(resp))
		if trial.Want != event.CodeNone && trial.Version == newest[trial.Key] && !explains(resp, trial.Want) {
			t.Errorf("%s: a message field lacks the missing permission: %+v", trial.Name, resp)
		}
		if !trial.Mixed {
			continue
		}
		rename := func(b []byte) []byte { return bytes.ReplaceAll(b, []byte(authztest.Hidden), []byte("absent")) }
		existing := roundTrip[kmsg.Response](t, stranger, req).AppendTo(nil)
		must(0, req.ReadFrom(rename(req.AppendTo(nil))))
		if absent := roundTrip[kmsg.Response](t, stranger, req).AppendTo(nil); !bytes.Equal(rename(existing), absent) {
			t.Errorf("%s, version %d reveals a topic: %q, but %q if absent",
				trial.Name, trial.Version, existing, absent)
		}
	}
	t.Log(len(trials), "trials")
}

// lengthen calls use once for each list in v, while that list has n elements that differ in their partition or user.
func lengthen(v reflect.Value, n int, use func()) {
	if v.Kind() == reflect.Struct {
		for _, field := range v.Fields() {
			lengthen(field, n, use)
		}
	}
	if v.Kind() != reflect.Slice || v.Len() == 0 || v.Type().Elem().Kind() == reflect.Uint8 {
		return
	}
	lengthen(v.Index(0), n, use)
	short, long := v.Slice(0, v.Len()), reflect.MakeSlice(v.Type(), n, n)
	for i := range n {
		item := long.Index(i)
		item.Set(short.Index(0))
		if item.Kind() == reflect.Struct {
			item = item.FieldByNameFunc(func(name string) bool { return name == "Partition" || name == "Name" })
		}
		if item.Kind() == reflect.Int32 {
			item.SetInt(int64(i))
		} else if item.Kind() == reflect.String {
			item.SetString(fmt.Sprint(item, i))
		}
	}
	v.Set(long)
	use()
	v.Set(short)
}

func TestACLs_DenialsDoNotInflateResponses(t *testing.T) {
	t.Parallel()
	const items, mostReasons = 500, 150
	s := startServer(t, t.TempDir(), aclSettings...)
	cl := dialClient(t, s)
	fixture := authztest.Prepare(t, cl)
	trials, acls := authztest.Trials(t)
	must(admin.CreateACLs(t.Context(), cl, acls...))
	for _, trial := range trials {
		// The newest version of UpdateFeatures has no list in its response.
		isOld := trial.Version < trial.Key.Request().MaxVersion()-1
		if trial.Want == event.CodeNone || trial.Mixed || isOld {
			continue
		}
		req, socket := fixture.Request(trial), dialTenant(t, s, trial.Host)
		lengthen(reflect.ValueOf(req).Elem(), items, func() {
			resp := roundTrip[kmsg.Response](t, socket, req).AppendTo(nil)
			if n := bytes.Count(resp, []byte(acl.GrantPrefix)); n > mostReasons {
				t.Errorf("%s: the response explains %d denials, want at most %d", trial.Name, n, mostReasons)
			}
		})
		socket.Close()
	}
}

func TestACLs_ListsHideNamesAndRevocationEndsAccess(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	settings := append([]string{"log.dirs=" + t.TempDir(), "journal.bytes=64MiB", "listeners=127.0.0.1:0"},
		aclSettings...)
	s := must(Start(must(config.Load("", nil, parseSettings(settings))), Options{
		Log: slog.New(slog.NewTextHandler(&log, nil)), Fatal: func(p any, _ func(io.Writer)) { panic(p) },
	}))
	defer stopServer(t, s)
	ctx, cl := t.Context(), dialClient(t, s)
	fixture, socket := authztest.Prepare(t, cl), dialTenant(t, s, tenantHost)
	read := authztest.Allow(tenantHost, event.ACLRead, event.ACLTopic, authztest.Name)
	must(admin.CreateACLs(ctx, cl, read, authztest.Allow(tenantHost, event.ACLRead, event.ACLGroup, authztest.Name),
		authztest.Allow(tenantHost, event.ACLDescribe, event.ACLTransactionalID, authztest.Name),
		authztest.Allow(tenantHost, event.ACLWrite, event.ACLTopic, "new")))
	for _, name := range []string{authztest.Name, authztest.Hidden} {
		must(0, kadm.NewClient(cl).CommitAllOffsets(ctx, authztest.Name, kadm.Offsets{name: {0: {Topic: name}}}))
		producer := dialClient(t, s, kgo.TransactionalID(name))
		must(0, producer.BeginTransaction())
		produceAll(ctx, t, producer, authztest.Hidden, 0, 1)
	}
	for _, req := range []kmsg.Request{
		&kmsg.MetadataRequest{}, &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 1},
		&kmsg.ListGroupsRequest{}, &kmsg.OffsetFetchRequest{Version: 2, Group: authztest.Name},
		&kmsg.ListTransactionsRequest{}, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{authztest.Name}},
		&kmsg.ConsumerGroupHeartbeatRequest{
			Version: 1, Group: authztest.Name, MemberID: "m", RebalanceTimeoutMillis: 1000,
			SubscribedTopicRegex: new(".*"), Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		},
	} {
		got := roundTrip[kmsg.Response](t, socket, req).AppendTo(nil)
		shows := func(name string) bool {
			id := fixture[name]
			return bytes.Contains(got, []byte(name)) || bytes.Contains(got, id[:])
		}
		if !shows(authztest.Name) || shows(authztest.Hidden) {
			t.Errorf("%T: got %q", req, got)
		}
	}
	tenant := dialClient(t, s, kgo.Dialer(s.DialAs("User:tenant", tenantHost)))
	if q, err := admin.DescribeQuorum(ctx, tenant); err == nil {
		t.Errorf("a denial is reported as a missing controller: %+v", q)
	}
	create := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("new")}}}
	if code := roundTrip[*kmsg.MetadataResponse](t, socket, create).Topics[0].ErrorCode; code != 29 {
		t.Errorf("auto-creation without CREATE: got code %d", code)
	}
	for from, want := range map[net.Conn]int16{socket: 0, dialTenant(t, s, "192.0.2.2"): 31} {
		if got := roundTrip[*kmsg.InitProducerIDResponse](t, from, &kmsg.InitProducerIDRequest{}); got.ErrorCode !=
			want {
			t.Errorf("InitProducerId: got code %d, want %d", got.ErrorCode, want)
		}
	}

	// An incremental fetch names no topic, and is already waiting when the permission ends.
	fetch := fixture.Request(authztest.Trial{Key: kmsg.Fetch, Version: 11}).(*kmsg.FetchRequest)
	fetch.SessionEpoch, fetch.Topics[0].Partitions[0].FetchOffset = 0, 1
	fetch.SessionID = roundTrip[*kmsg.FetchResponse](t, socket, fetch).SessionID
	fetch.SessionEpoch, fetch.Topics, fetch.MinBytes, fetch.MaxWaitMillis = 1, nil, 1, 60_000
	must(socket.Write(frameOf(fetch)))
	must(admin.DeleteACLs(ctx, cl, read))
	produceAll(ctx, t, cl, authztest.Name, 0, 1)
	fetched := &kmsg.FetchResponse{Version: 11}
	must(0, fetched.ReadFrom(must(readFrame(socket, 1<<20))[4:]))
	if p := fetched.Topics[0].Partitions[0]; p.ErrorCode != 29 || len(p.RecordBatches) > 0 {
		t.Errorf("after the revocation: got %+v", p)
	}
	stopServer(t, s)
	for _, want := range []string{
		`"audit: denied" principal=User:tenant host=192.0.2.1 request=Fetch detail="READ on TOPIC shared"`,
		`"audit: change" principal=User:ANONYMOUS host=127.0.0.1 request=DeleteACLs detail="{Resource:TOPIC`,
	} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %s:\n%s", want, &log)
		}
	}
}

// The router admits all the pipelined requests before the first one commits.
func TestACLs_ControllerUsesTheLatestACLs(t *testing.T) {
	t.Parallel()
	s := startServer(t, t.TempDir(), aclSettings...)
	alter := authztest.Allow(tenantHost, event.ACLAlter, event.ACLCluster, "")
	must(admin.CreateACLs(t.Context(), dialClient(t, s), alter))
	revoke := &kmsg.DeleteACLsRequest{Version: 1, Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1,
	}}}
	socket, later := dialTenant(t, s, tenantHost), []kmsg.Request{
		&kmsg.UnregisterBrokerRequest{BrokerID: 9}, &kmsg.RemoveRaftVoterRequest{VoterID: 9},
	}
	must(socket.Write(bytes.Join([][]byte{frameOf(revoke), frameOf(later[0]), frameOf(later[1])}, nil)))
	must(readFrame(socket, 1<<20))
	for _, req := range later {
		resp := req.ResponseKind()
		must(0, resp.ReadFrom(must(readFrame(socket, 1<<20))[5:]))
		if len(authztest.OutcomeOf(resp).Denials) == 0 {
			t.Errorf("%T was not denied: %+v", req, resp)
		}
	}
}

func TestACLs_DrainNeedsToSeeAllTopics(t *testing.T) {
	t.Parallel()
	s := startServer(t, t.TempDir(), aclSettings...)
	ctx, cl := t.Context(), dialClient(t, s)
	tenant := dialClient(t, s, kgo.SeedBrokers(InternalSeed), kgo.Dialer(s.DialAs("User:tenant", tenantHost)))
	node := must(admin.DescribeCluster(ctx, cl)).Brokers[0].Node
	must(admin.CreateACLs(ctx, cl, authztest.Allow(tenantHost, event.ACLAlter, event.ACLCluster, "kafka-cluster")))
	if _, _, err := admin.PlanDrain(ctx, tenant, node); err == nil || !strings.Contains(err.Error(), "all topics") {
		t.Errorf("got %v, want a refusal", err)
	}
	must(admin.CreateACLs(ctx, cl, authztest.Allow(tenantHost, event.ACLDescribe, event.ACLTopic, "*")))
	if _, _, err := admin.PlanDrain(ctx, tenant, node); err != nil {
		t.Error(err)
	}
}
