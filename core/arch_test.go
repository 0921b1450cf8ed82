package core_test

import (
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/highwater-log/highwater/"

// row lists what some packages may import from this module (project) and from other modules. Names are separated by
// spaces, and "x/*" matches every package below x. The first matching row applies, and its reason is printed with
// each violation.
type row struct {
	packages string
	project  string
	modules  string
	reason   string
}

// policy is the allowed import graph. Changing it is an architectural decision.
var policy = []row{
	{"core", "", "", "package core holds only documentation"},
	{"core/invariant core/mutant core/quote core/rand core/recent core/wire", "", "",
		"base packages have no dependencies"},
	{"core/event", "core/wire", "", "messages depend only on their codec"},
	{"core/coretest/fuzz core/coretest/golden core/coretest/testsize", "", "",
		"generic test helpers have no dependencies"},
	{"core/coretest/seeds", "core/coretest/testsize", "pgregory.net/rapid", "it only chooses the seeds of tests"},
	{"core/coretest/violation", "core/invariant", "", "it only recognizes a violation"},
	{"core/coretest/memdisk", "core/event", "", "the test disk needs only events and effects"},
	{"core/coretest/brokertest", "core/*", "", "a small broker configuration for tests and the simulator"},
	{"core/coretest/coordinatortest", "core/event core/fair core/record core/metadata core/coordinator", "",
		"the harness replaces the router and the shard"},
	{"core/record", "core/event core/invariant", "github.com/klauspost/crc32",
		"the batch format does not depend on logs"},
	{"core/fair core/fetchsize core/quorum core/timer", "core/event core/invariant", "",
		"pure computation on the basic core types"},
	{"core/flow", "core/event core/invariant core/rand core/timer", "", "it knows no partition or request"},
	{"core/log/producer", "core/event core/fair core/invariant core/record", "",
		"producer state depends only on batches"},
	{"core/log core/store/journal core/wait", "core/event core/invariant core/record core/timer", "",
		"these data structures are independent of each other"},
	{"core/log/compact", "core/event core/record core/log core/log/producer", "",
		"compaction decisions need no storage"},
	{"core/log/tier", "core/event core/flow core/invariant core/record core/log core/log/producer core/wire", "",
		"tiered storage reaches the local log through an interface, and the object store through effects"},
	{"core/store/internal/format", "core/event core/record core/store/journal", "", "file codecs hold no store state"},
	{"core/store/internal/retained",
		"core/event core/invariant core/record core/store/journal core/store/internal/format",
		"", "the bookkeeping of retained chunks does no I/O"},
	{"core/store/internal/chunkcache", "core/event core/invariant core/store/internal/retained", "",
		"the cache of chunks knows no segment, and its owner does the reads"},
	{"core/store/internal/placement",
		"core/event core/invariant core/record core/store/internal/format core/store/internal/retained",
		"", "the map of a segment's bytes does no I/O, and only its transitions change it"},
	{"core/store", "core/event core/invariant core/record core/timer core/log core/store/journal core/store/*", "",
		"the store persists logs and the journal, and does not depend on replication"},
	{"core/metadata/dirlayout", "core/event core/wire", "", "a codec holds no state"},
	{"core/metadata",
		"core/rand core/event core/invariant core/record core/timer core/log core/log/producer core/quorum core/wait " +
			"core/rand " +
			"core/wire core/metadata/dirlayout", "",
		"the metadata image depends only on metadata records"},
	{"core/replica core/metadata/raft",
		"core/event core/invariant core/record core/timer core/log core/log/producer core/quorum core/wait core/rand " +
			"core/fetchsize", "",
		"replication logic uses log state, not storage; core/broker combines raft and replica"},
	{"core/replica/model", "", "", "the replication model is independent of the implementation"},
	{"core/metadata/metalog",
		"core/event core/invariant core/record core/timer core/log core/rand core/metadata/raft core/store " +
			"core/wire core/quorum", "",
		"metalog stores the metadata log without interpreting it"},
	{"core/acl", "core/event core/metadata", "", "authorization depends only on a request and the metadata image"},
	{"core/coordinator", "core/event core/fair core/invariant core/record core/timer core/wait core/metadata", "",
		"the coordinator runtime communicates with its shard only by messages, and does not interpret records"},
	{"core/coordinator/share",
		"core/event core/fair core/invariant core/record core/timer core/wait core/wire core/metadata core/acl", "",
		"a share manager reaches logs and coordinators only by messages"},
	{"core/autocreated core/clusterstate", "core/event core/metadata", "",
		"brokers and commands share the rules of recoveries, which have no state"},
	{"core/mirror",
		"core/event core/fetchsize core/invariant core/record core/timer core/wait core/wire core/metadata " +
			"core/coordinator core/autocreated core/clusterstate", "",
		"a mirror manager reaches logs and clusters only by messages"},
	{"core/mirror/failback",
		"core/autocreated core/event core/fetchsize core/invariant core/record core/metadata core/mirror", "",
		"a failback reaches both clusters through an interface"},
	{"core/backup",
		"core/clusterstate core/event core/fetchsize core/invariant core/record core/metadata core/coordinator/group",
		"",
		"a backup reaches the cluster and its objects through an interface, and decodes only offset records"},
	{"core/coordinator/relay", "core/event core/invariant core/record core/wait core/metadata", "",
		"the relay communicates only by messages"},
	{"core/coordinator/streams", "core/event core/rand core/metadata", "", "topologies and assignments have no state"},
	{"core/coordinator/group core/coordinator/txn",
		"core/event core/invariant core/rand core/timer core/wire core/metadata core/coordinator core/acl " +
			"core/coordinator/streams core/coordinator/share",
		"", "a coordinator reaches the log only through its runtime"},
	{"core/controller core/broker/lifecycle",
		"core/event core/invariant core/record core/timer core/log core/log/producer core/quorum core/wait core/rand " +
			"core/wire core/metadata core/acl core/coordinator core/controller/trash core/autocreated " +
			"core/controller/placement", "",
		"these packages work on the metadata image; core/broker combines them"},
	{"core/controller/trash", "core/event core/metadata", "", "the order of purges depends only on topics and sizes"},
	{"core/controller/placement", "core/event core/metadata", "", "placement depends only on brokers and replicas"},
	{"core/controller/planner", "core/event", "", "the planner works on plain lists, so that commands can use it too"},
	{"core/controller/heal",
		"core/event core/invariant core/quorum core/rand core/metadata core/controller core/controller/planner", "",
		"self-healing works on the metadata image and on load reports; core/controller/active drives it"},
	{"core/controller/active",
		"core/event core/invariant core/record core/quorum core/wait core/metadata core/acl core/controller " +
			"core/controller/heal core/controller/trash", "",
		"the active controller gets the image as a value, and reaches the quorum and its broker through interfaces"},
	{"core/router", "core/event core/fair core/record core/invariant core/timer core/wait core/metadata core/acl", "",
		"the router communicates with shards only by messages"},
	{"core/replication",
		"core/event core/invariant core/recent core/record core/log core/log/producer core/store core/replica " +
			"core/flow", "",
		"replication knows no client request, tier, mirror or metadata image"},
	{"core/shard",
		"core/event core/invariant core/record core/timer core/log core/store core/replica core/log/producer " +
			"core/flow core/quorum core/rand " +
			"core/wait core/log/compact core/log/tier core/fair core/recent core/replication", "",
		"a shard sees metadata only through its assignments"},
	{"core/broker/metastore", "core/invariant core/store", "", "the choice depends only on the control files"},
	{"core/broker", "core/*", "", "core/broker composes the other core packages"},

	{"docs", "", "", "docs holds only tests that check the pages against the tree"},
	{"docs/examples/connect/go", "", "github.com/twmb/franz-go", "an application needs only its Kafka client"},
	{"docs/examples/failover/gallery", "sim/highwatertest sim/highwatertest/*", "github.com/twmb/franz-go",
		"an example uses the public packages"},
	{"docs/examples/failover", "sim/highwatertest sim/highwatertest/* server/systest/harness/target",
		"github.com/twmb/franz-go", "an example uses the public packages, and real processes for its benchmark"},
	{"docs/examples/replog", "core/event core/log core/metadata/raft core/rand core/record core/replica",
		"github.com/anishathalye/porcupine", "the example uses the public core, and brings its own I/O"},
	{"docs/examples/recipes", "sim/highwatertest sim/highwatertest/faultgen",
		"github.com/twmb/franz-go github.com/IBM/sarama github.com/segmentio/kafka-go",
		"the recipes are a separate module, so that the main one does not depend on these clients"},

	{"net/admission", "core/event core/fair core/mutant core/record net/kafka", "",
		"admission is pure, because the simulator runs it too"},
	{"net/*", "core/event core/record core/invariant core/wire net/*",
		"github.com/twmb/franz-go/pkg/kmsg github.com/klauspost/compress github.com/pierrec/lz4/v4",
		"codecs are pure, because the simulator runs them too"},
	{"server/api",
		"core/acl core/event core/record core/invariant core/wire net/* " +
			"server/diagnostics/condition server/diagnostics/finding",
		"github.com/twmb/franz-go/pkg/kmsg github.com/klauspost/compress github.com/pierrec/lz4/v4",
		"the protocol layer is pure, because the simulator runs it too"},
	{"io_uring/*", "core/event core/invariant io_uring/*", "golang.org/x/sys", "a disk loop only executes effects"},
	{"server/systest/harness/device", "server/files", "golang.org/x/sys github.com/hanwen/go-fuse",
		"the test block device needs only file access"},
	{"server/systest/harness/ledger", "", "github.com/twmb/franz-go",
		"test clients use the Kafka protocol, not broker internals"},
	{"server/systest/harness/target", "server/systest/harness/* core/event server/certs", "github.com/twmb/franz-go",
		"tests that also run on Apache Kafka use only the Kafka protocol, and certificates"},
	{"server/systest/harness/s3", "server/systest/harness/*", "github.com/minio/minio-go",
		"the S3 servers of tests are independent of the broker"},
	{"server/systest/network", "server/systest/harness/*", "github.com/twmb/franz-go golang.org/x/sys",
		"the tests on finite links use only clients and the binary"},
	{"server/systest/smoke", "server/systest/harness/*", "", "the smoke tests use only clients and the binary"},
	{"server/systest/backup", "server/admin server/backup server/objectstore server/systest/harness/*",
		"github.com/twmb/franz-go golang.org/x/sync", "the backup tests use clients, the binary and its output types"},
	{"server/systest/recovery", "server/objectstore server/systest/harness/*", "github.com/twmb/franz-go",
		"the model of recovery knows only what clients, the commands and a backup's location show"},
	{"server/systest/fileerrors", "server/systest/harness/*", "github.com/twmb/franz-go golang.org/x/sys",
		"the errors come from the kernel, and a client checks the outcome"},
	{"server/systest/iceberg", "server/systest/harness/*", "github.com/twmb/franz-go golang.org/x/sync",
		"the test of the Iceberg recipe uses its files, clients and the binary"},
	{"server/systest/arm64 server/systest/nvme server/systest/systemd",
		"server/systest/container server/systest/harness/*", "github.com/twmb/franz-go go.yaml.in/yaml",
		"the tests of platforms use the shipped files, clients and the binary"},
	{"server/systest/healing", "server/admin server/systest/harness/*", "github.com/twmb/franz-go",
		"the tests of self-healing read the status that the binary prints"},
	{"server/systest/container", "server/verify server/systest/harness/*", "",
		"the tests in containers use the shipped files and the binary"},
	{"server/systest/deploy", "server/diagnostics/finding server/systest/harness/*", "go.yaml.in/yaml",
		"the deployment tests read the shipped files and run the binary"},
	{"server/systest/transactions", "linearizability/history server/admin/groups server/systest/harness/*",
		"github.com/twmb/franz-go", "the tests record a history for the binary's checker, and describe streams groups"},
	{"server/systest/soak", "linearizability/history server/systest/torture server/systest/harness/*",
		"github.com/twmb/franz-go", "the soak test uses clients and the binary, not broker internals"},
	{"server/systest/torture", "server/verify server/systest/damage server/systest/harness/*",
		"github.com/twmb/franz-go", "torture tests use clients and the harness, not broker internals"},
	{"server/systest/verify", "server/verify server/systest/harness/*", "github.com/twmb/franz-go",
		"the tests of verify run the binary and read its report"},
	{"server/verify", "core/acl core/event core/record linearizability/* server/admin server/admin/logs",
		"github.com/twmb/franz-go",
		"verification is a Kafka client, which hands its history to the checkers"},
	{"server/admin",
		"core/event core/metadata core/controller/planner net/kafka server/api server/config server/diagnostics " +
			"server/sasl core/autocreated server/api/protocol server/admin/process server/diagnostics/finding " +
			"server/retry",
		"github.com/twmb/franz-go",
		"administration is a Kafka client, shared by the command line and other front ends"},
	{"server/retry", "server/admin/process", "", "retries are independent of the services that they are for"},
	{"server/admin/process", "", "", "a command's clock and goroutines are independent of what it does"},
	{"server/admin/groups", "core/metadata core/record net/kafka server/admin", "github.com/twmb/franz-go",
		"group administration is a Kafka client, which reads batches only for their timestamps"},
	{"server/admin/logs", "core/event core/metadata core/record net/kafka server/admin", "github.com/twmb/franz-go",
		"the log reader is a Kafka client"},
	{"server/sasl", "core/event core/metadata net/kafka server/blocking server/config server/retry",
		"github.com/twmb/franz-go/pkg/kmsg github.com/twmb/franz-go/pkg/sasl github.com/xdg-go/scram " +
			"github.com/go-jose/go-jose golang.org/x/oauth2",
		"authentication needs only the metadata image, and is the only user of the SCRAM, JWT and OAuth libraries"},
	{"server/admin/disks", "server/admin server/admin/process server/api", "github.com/twmb/franz-go",
		"balancing disks needs only the requests of a client"},
	{"server/admin/deadletters", "core/event core/metadata server/admin server/admin/*", "github.com/twmb/franz-go",
		"dead-letter administration is a Kafka client, which shares only names with the core"},
	{"server/admin/rebalance",
		"core/event core/metadata core/controller/planner server/admin server/admin/process server/api",
		"github.com/twmb/franz-go", "rebalancing is a Kafka client, which shares the planner with the core"},
	{"server/admin/bundle", "server/admin server/admin/* server/diagnostics",
		"github.com/twmb/franz-go golang.org/x/sync", "a bundle is collected by a Kafka client"},
	{"server/clusterfile", "core/broker core/event core/metadata server/config",
		"go.yaml.in/yaml github.com/dustin/go-humanize",
		"a cluster file is checked by the definitions of the configs, without a cluster"},
	{"server/admin/apply", "core/event core/metadata server/admin server/admin/* server/clusterfile server/diagnostics",
		"github.com/twmb/franz-go", "a file is applied by a Kafka client"},
	{"server/admin/export", "core/metadata server/admin server/clusterfile server/config", "github.com/twmb/franz-go",
		"a cluster is exported by a Kafka client"},
	{"server/admin/transactions", "server/admin", "github.com/twmb/franz-go",
		"transaction administration is a Kafka client"},
	{"server/api/authztest", "core/event net/kafka server/admin", "github.com/twmb/franz-go",
		"the authorization trials share no code with the rules"},
	{"server/schema", "core/fair", "github.com/twmb/avro github.com/bufbuild/protocompile " +
		"github.com/jhump/protoreflect google.golang.org/protobuf github.com/santhosh-tekuri/jsonschema " +
		"github.com/dlclark/regexp2 github.com/go-json-experiment/json",
		"schema formats are independent of the broker, and alone use their libraries"},
	{"server/schema/registry", "core/event core/metadata core/record net/kafka server/http/gateway server/schema " +
		"server/admin core/fair core/fetchsize core/acl", "github.com/twmb/franz-go github.com/tidwall/btree",
		"the schema registry is a Kafka client"},
	{"server/objectstore", "core/event server/retry", "github.com/minio/minio-go gopkg.in/ini.v1",
		"object stores only execute requests, and alone use the S3 library"},
	{"server/admin/tiered", "core/event core/metadata core/log/tier server/admin server/api server/objectstore",
		"github.com/twmb/franz-go", "tier administration is a Kafka client that also reads the object store"},
	{"server/api/protocol", "core/event core/invariant core/mirror core/record net/kafka",
		"github.com/twmb/franz-go/pkg/kmsg",
		"a mirror's requests are converted without I/O, because the simulator sends them too"},
	{"server/mirror",
		"core/event core/metadata core/record net/kafka server/admin server/certs server/mirror/* server/sasl " +
			"server/api/protocol",
		"github.com/twmb/franz-go",
		"a mirror is a Kafka client of both clusters"},
	{"server/mirror/standby",
		"core/event core/metadata core/mutant server/admin server/admin/access server/retry server/schema",
		"github.com/twmb/franz-go golang.org/x/sync", "users, ACLs, quotas and schemas are copied by a client"},
	{"server/admin/failback",
		"core/event core/mirror/failback core/metadata server/admin server/admin/mirrors server/mirror " +
			"server/mirror/* server/api/protocol",
		"github.com/twmb/franz-go golang.org/x/sync", "a failback is a Kafka client of both clusters"},
	{"server/admin/access", "core/event core/metadata net/kafka server/admin", "github.com/twmb/franz-go",
		"users, ACLs and quotas are copied by a Kafka client"},
	{"server/backup", "core/backup core/event core/metadata core/mirror core/record net/kafka server/admin " +
		"core/clusterstate core/mutant server/admin/* server/api/protocol server/objectstore server/retry",
		"github.com/twmb/franz-go golang.org/x/sync golang.org/x/time",
		"backup and restore are Kafka clients that also use an object store"},
	{"server/admin/mirrors", "core/event core/metadata core/mirror server/admin server/admin/process",
		"github.com/twmb/franz-go",
		"mirror administration is a Kafka client, which shares only names and formats with the core"},
	{"server/load", "core/event core/record core/wire net/kafka server/platform server/retry",
		"github.com/twmb/franz-go github.com/dustin/go-humanize", "the load generator is a Kafka client"},
	{"server/textfile", "", "golang.org/x/text github.com/go-json-experiment/json github.com/dustin/go-humanize",
		"reading text is independent of what it means"},
	{"server/platform", "", "golang.org/x/sys", "system calls do not depend on their users"},
	{"server/node/socket", "", "golang.org/x/sys", "sockets are independent of the protocols that use them"},
	{"server/blocking", "", "", "the limits on blocking calls are independent of their users"},
	{"server/diagnostics/finding", "", "", "the kinds of findings are independent of what detects and shows them"},
	{"server/diagnostics/selfcheck", "server/blocking server/diagnostics/condition server/diagnostics/finding", "",
		"the schedule of checks is independent of what they check"},
	{"server/diagnostics/condition", "server/diagnostics/finding", "", "conditions are independent of their reporters"},
	{"server/diagnostics", "core/acl core/event core/metadata core/mirror", "",
		"diagnostics read a broker only through functions"},
	{"server/http/health", "", "", "health checks are independent of what they report on"},
	{"server/http", "server/http/health", "", "the HTTP server is independent of its handlers"},
	{"server/http/*", "core/acl core/event core/fair core/metadata core/record net/kafka server/admin " +
		"server/admin/* server/diagnostics server/diagnostics/finding server/http/* server/metrics server/sasl " +
		"server/schema",
		"github.com/twmb/franz-go github.com/go-json-experiment/json golang.org/x/text github.com/segmentio/asm",
		"HTTP routes are Kafka clients with the caller's identity"},
	{"server/metrics",
		"core/event core/metadata core/store core/shard core/log/tier core/broker core/mirror core/wire net/kafka " +
			"core/replication core/record server/diagnostics/finding",
		"github.com/prometheus github.com/twmb/franz-go/pkg/kerr",
		"metrics reads core statistics, and is the only server package that defines metrics"},
	{"server", "core/event core/metadata server/*", "github.com/prometheus",
		"package server only assembles a broker from its parts"},
	{"server/internal/embedded", "server", "github.com/twmb/franz-go", "the test helper uses only the public API"},
	{"server/*", "core/* net/* io_uring/* server/*",
		"golang.org/x/sys github.com/dustin/go-humanize",
		"the server runs the core and does not depend on the simulator"},
	{"linearizability/*", "core/event linearizability/*", "github.com/anishathalye/porcupine",
		"a checker shares no code with the system it checks"},
	{"sim/conform",
		"core/* net/* server/api server/config server/systest/harness/device server/files server/diskloop/posix " +
			"server/diskloop io_uring/* linearizability/* sim/*",
		"golang.org/x/sys",
		"the conformance suite is the only user of both real and simulated disks"},
	{"sim/scenario/operator",
		"core/* net/* server/admin server/admin/* server/api/protocol server/backup server/mirror/standby " +
			"server/objectstore linearizability/* sim/*",
		"github.com/twmb/franz-go", "the operator runs the code of the commands"},
	{"sim/shape sim/shape/* sim/highwatertest",
		"core/* net/* server/api server/clusterfile server/config linearizability/* sim/*",
		"github.com/twmb/franz-go/pkg/kmsg", "a user's cluster is configured as the server would be"},
	{"sim", "", "", "package sim holds only documentation"},
	{"sim/*", "core/* net/* server/api server/quota server/api/protocol linearizability/* sim/*",
		"github.com/twmb/franz-go/pkg/kmsg pgregory.net/rapid",
		"the simulator runs the core and the protocol layer, without real files or sockets"},
	{"cmd/*", "core/* net/* io_uring/* server server/* linearizability/* sim/* cmd/*",
		"github.com/spf13/cobra github.com/spf13/pflag github.com/twmb/franz-go github.com/dustin/go-humanize " +
			"github.com/klauspost/compress github.com/prometheus golang.org/x/sys golang.org/x/time " +
			"github.com/jstemmer/go-junit-report github.com/coreos/go-systemd github.com/go-json-experiment/json",
		"the binary combines all layers"},
}

// systemTests matches the system tests and their harness. Outside that tree, only test files may import them.
const systemTests = "server/systest server/systest/*"

// ban forbids an import, even in tests, whatever the policy allows.
type ban struct{ from, to, reason string }

var never = []ban{
	{"core/*", "net/* server server/* sim/* io_uring/* cmd/* linearizability/*",
		"the core does not depend on the code that runs it"},
	{"server server/* sim/* net/* io_uring/* linearizability/*", "cmd/*", "libraries do not depend on commands"},
	{"server server/*", "sim/*", "the server does not depend on the simulator"},
	{"core/* net/* cmd/* linearizability/* server/api server/config server/files server/diskloop/posix server/node",
		systemTests, "product packages do not depend on the system tests"},
	{"net/* io_uring/*", "sim/* server server/*", "net and io_uring are below the server and the simulator"},
	{"sim/* server/api server/node", "server/schema server/schema/*",
		"users of the simulator do not compile the schema libraries"},
	{"sim/cluster", "sim/check sim/check/* sim/scenario sim/scenario/* sim/workload sim/world sim/load",
		"the simulated cluster knows no plan, workload or checker"},
	{"sim/world", "sim/scenario/operator",
		"its users do not compile the commands, so its caller supplies the operator"},
	{"sim/highwatertest", "sim/check sim/scenario sim/scenario/* sim/workload",
		"the tests of applications run no plan"},
	{"core/replica", "core/metadata/raft", "only core/broker combines them"},
	{"core/metadata/raft", "core/replica", "only core/broker combines them"},
	{"core/controller/active", "core/broker core/metadata/metalog core/shard core/store core/coretest/memdisk",
		"the active controller is tested without a disk or a shard"},
	{"core/replica/model", "core/replica core/quorum", "the model shares no code with the implementation"},
	{"core/coordinator/group", "core/coordinator/txn", "only core/broker combines them"},
	{"core/coordinator/txn", "core/coordinator/group", "only core/broker combines them"},
}

// reservation limits the use of some functions, methods or fields of a package to other packages of the core. Tests
// are exempt.
type reservation struct{ pkg, names, users, reason string }

// reserved has the boundaries that imports cannot express.
var reserved = []reservation{
	{"core/replica", "New Replica", "core/replication", "other packages get a replica.View"},
	{"core/store",
		"Store.Create Store.Inherit Store.InheritPage Store.Append Store.EpochStart Store.HighWater Store.Trim " +
			"Store.Truncate Store.Delete Store.Patch Store.PatchWith Store.TakeFlushed Rewriter.Inherit",
		"core/replication core/metadata/metalog", "a log changes only together with its replica"},
	{"core/event", "Assignment.Mirror Assignment.Copy Assignment.Tier Assignment.Deleted Assignment.DeletedMs",
		"core/broker core/metadata core/shard core/log/tier", "replication knows no mirror, tier or trash"},
}

// testsOnly lists the packages that any test and the harness of the system tests may import, and no other code may.
const testsOnly = "core/coretest/fuzz core/coretest/golden core/coretest/memdisk core/coretest/coordinatortest " +
	"core/coretest/seeds core/coretest/testsize core/coretest/violation server/internal/embedded"

// pureStd lists the standard library packages that the core may import. They only compute.
const pureStd = "bytes cmp encoding/binary encoding/hex errors fmt iter maps math math/bits slices sort strconv strings"

// moreStd lists additional standard library imports allowed for specific packages.
var moreStd = map[string]struct{ packages, reason string }{
	"core/coretest/fuzz":      {"runtime runtime/metrics", "test helper that measures allocations"},
	"core/coretest/golden":    {"flag os path/filepath reflect testing", "test helper that reads testdata"},
	"core/coretest/seeds":     {"flag os testing time", "test helper that reads the environment and the clock"},
	"core/coretest/testsize":  {"math/rand/v2 os", "test helper that reads the environment"},
	"core/coretest/violation": {"testing", "test helper that recovers from a panic"},
	"core/wire":               {"unsafe", "the sizes of values, to limit a decoder's memory"},
	"core/record":             {"unsafe", "zero-copy views of batches"},
	"core/coordinator":        {"regexp regexp/syntax", "subscriptions and transaction filters are RE2 expressions"},
	"core/log/compact":        {"crypto/sha256", "key digests must not collide"},
	"core/metadata": {"encoding/base64 hash crypto/hmac crypto/sha256 crypto/sha512 net/netip",
		"topic IDs, SCRAM keys, hosts in ACLs and quotas"},
	"core/mirror": {"encoding/base64", "checkpoints are stored as text"},
	"core/acl":    {"net/netip", "ACLs name addresses and ranges"},
}

// testModules may be imported by every test.
const testModules = "pgregory.net/rapid github.com/twmb/franz-go github.com/klauspost/compress " +
	"github.com/pierrec/lz4/v4"

func TestArchitecture(t *testing.T) {
	count := 0
	for _, file := range goFiles(t, "..") {
		parsed, err := parser.ParseFile(token.NewFileSet(), filepath.Join("..", file), nil, parser.ImportsOnly)
		if err != nil {
			t.Errorf("%s: %v", file, err)
			continue
		}
		for _, spec := range parsed.Imports {
			target, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				t.Errorf("%s: %v", file, err)
				continue
			}
			count++
			if reason := importViolation(path.Dir(file), target, strings.HasSuffix(file, "_test.go")); reason != "" {
				t.Errorf("%s -> %s: %s", file, strings.TrimPrefix(target, module), reason)
			}
		}
	}
	if count < 100 {
		t.Errorf("found only %d imports; is the working directory wrong?", count)
	}
}

func TestArchitecture_ReservedNames(t *testing.T) {
	s := load(t)
	rules := map[types.Object]reservation{}
	for _, r := range reserved {
		for name := range strings.FieldsSeq(r.names) {
			object := lookUp(s.check(module+r.pkg).types, name)
			if object == nil {
				t.Fatalf("%s has no %s", r.pkg, name)
			}
			rules[object] = r
		}
	}
	for pkgPath := range s.packages {
		user := strings.TrimPrefix(pkgPath, module)
		for ident, object := range s.check(pkgPath).info.Uses {
			if r, ok := rules[object]; ok && user != r.pkg && !matches(r.users, user) {
				t.Errorf("%s: %s of %s is reserved for %s: %s",
					s.fset.Position(ident.Pos()), ident.Name, r.pkg, r.users, r.reason)
			}
		}
	}
}

// lookUp returns the object of pkg that is called Name or Type.Member, or nil.
func lookUp(pkg *types.Package, name string) types.Object {
	top, member, isMember := strings.Cut(name, ".")
	object := pkg.Scope().Lookup(top)
	if object != nil && isMember {
		object, _, _ = types.LookupFieldOrMethod(object.Type(), true, pkg, member)
	}
	return object
}

// importViolation returns why the package in directory pkg may not import target, or "" if it may.
func importViolation(pkg, target string, test bool) string {
	to, ours := strings.CutPrefix(target, module)
	for _, b := range never {
		if ours && matches(b.from, pkg) && matches(b.to, to) {
			return "never: " + b.reason
		}
	}
	if ours && !test && matches(systemTests, to) && !matches(systemTests, pkg) {
		return "never: product code does not depend on the system tests"
	}
	if ours && matches(testsOnly, to) {
		if test || matches("server/systest/harness/*", pkg) {
			return ""
		}
		if !matches(testsOnly, pkg) { // A helper may use another one that is in its row.
			return "only tests may import it"
		}
	}
	if ours && (to == "core/quote" || to == "server/textfile") { // All text is read and quoted in the same way.
		return ""
	}
	i := slices.IndexFunc(policy, func(r row) bool { return matches(r.packages, pkg) })
	if i < 0 {
		return "the package has no row in the policy of core/arch_test.go"
	}
	r := policy[i]
	first, _, _ := strings.Cut(target, "/")
	switch inCore := matches("core core/*", pkg); {
	case ours:
		if to == pkg || matches(r.project, to) || inCore && (test || to == "core/mutant") ||
			test && pkg == "server/api" && matches("core/*", to) || test && to == "server" ||
			to == "server/retry" && matches(r.project, "server/admin") { // Every Kafka client retries in that way.
			return ""
		}
	case strings.Contains(first, "."):
		if inModules(r.modules, target) || test && inModules(testModules, target) {
			return ""
		}
	case !inCore || test:
		return ""
	default:
		if matches(pureStd, target) || matches(moreStd[pkg].packages, target) {
			return ""
		}
		return "the core may import only pure packages: " + pureStd
	}
	return "not in its row: " + r.reason
}

// matches reports whether name equals one of the patterns or is below a pattern "x/*".
func matches(patterns, name string) bool {
	return slices.ContainsFunc(strings.Fields(patterns), func(p string) bool {
		if dir, wild := strings.CutSuffix(p, "*"); wild {
			return strings.HasPrefix(name, dir)
		}
		return p == name
	})
}

// inModules reports whether the import path target belongs to one of the modules.
func inModules(modules, target string) bool {
	return slices.ContainsFunc(strings.Fields(modules), func(m string) bool {
		return target == m || strings.HasPrefix(target, m+"/")
	})
}

// goFiles lists the Go files of the module, relative to root, in order.
func goFiles(t *testing.T, root string) (files []string) {
	t.Helper()
	err := fs.WalkDir(os.DirFS(root), ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && name != "." && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata"):
			return fs.SkipDir
		case !d.IsDir() && strings.HasSuffix(name, ".go"):
			files = append(files, name)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// Checks importViolation against known forbidden and allowed imports.
func TestArchitecture_DetectsViolations(t *testing.T) {
	for _, c := range []struct {
		pkg, target string
		test        bool
		want        string // substring of the reason; "" if allowed
	}{
		{"core/log", module + "core/store", false, "not in its row"},
		{"core/store", module + "core/replica", false, "not in its row"},
		{"core/router", module + "core/shard", false, "not in its row"},
		{"core/event", module + "core/invariant", false, "not in its row"},
		{"core/shard", module + "net/conn", false, "never"},
		{"core/store", module + "sim/disk", true, "never"},
		{"core/metadata/raft", module + "core/replica", true, "never"},
		{"server/node", module + "sim/world", true, "never"},
		{"cmd/highwater", module + "server/systest/damage", false, "never"},
		{"server/node/peers", module + "server/systest/harness/process", false, "never"},
		{"sim/conform", module + "server/systest/harness/device", false, "never"},
		{"net/conn", module + "server/api", false, "never"},
		{"sim/world", module + "server/node", false, "not in its row"},
		{"linearizability/check", module + "core/store", false, "not in its row"},
		{"sim/check", module + "server/node", false, "not in its row"},
		{"docs", module + "core/event", true, "not in its row"},
		{"docs", "github.com/spf13/cobra", true, "not in its row"},
		{"core/log", "time", false, "only pure packages"},
		{"core/log", "hash/crc32", false, "only pure packages"},
		{"core/log", "encoding/base64", false, "only pure packages"},
		{"core/store/journal", "github.com/klauspost/crc32", false, "not in its row"},
		{"core/log", "pgregory.net/rapid", false, "not in its row"},
		{"net/conn", "github.com/spf13/cobra", true, "not in its row"},
		{"tools/x", "fmt", false, "no row"},
		{"core/broker", module + "core/coretest/fuzz", false, "only tests"},

		{"core/record", "github.com/klauspost/crc32", false, ""},
		{"core/broker", module + "core/shard", false, ""},
		{"core/log", "pgregory.net/rapid", true, ""},
		{"core/log", "time", true, ""},
		{"core/log/producer", module + "core/store", true, ""},
		{"server/api", module + "net/kafka", false, ""},
		{"server/node", "net", false, ""},
		{"sim/conform", module + "server/diskloop/posix", false, ""},
		{"sim/check", module + "linearizability/model", false, ""},
		{"server/diskloop", module + "server/systest/harness/device", true, ""},
		{"server/systest/damage", module + "server/systest/harness/process", false, ""},
		{"docs", "os", true, ""},
		{"linearizability/history", module + "core/coretest/fuzz", true, ""},
	} {
		got := importViolation(c.pkg, c.target, c.test)
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s -> %s: %q, want %q", c.pkg, c.target, got, c.want)
		}
	}
}

// No package has two rows, every row has a reason, and no row contradicts a ban.
func TestArchitecture_PolicyIsWellFormed(t *testing.T) {
	seen := map[string]bool{}
	for _, r := range policy {
		for _, p := range strings.Fields(r.packages) {
			if seen[p] {
				t.Errorf("%s has two rows", p)
			}
			seen[p] = true
		}
		if r.reason == "" {
			t.Errorf("%s: no reason", r.packages)
		}
		for _, p := range strings.Fields(r.project) {
			for _, b := range never {
				if from := strings.Fields(r.packages)[0]; matches(b.from, from) && matches(b.to, p) {
					t.Errorf("the row for %s allows %s, which is banned: %s", from, p, b.reason)
				}
			}
		}
	}
}
