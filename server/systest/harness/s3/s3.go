// Package s3 runs real S3 servers for tests. It installs them from conda-forge with micromamba.
package s3

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/highwater-log/highwater/server/systest/harness/cache"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// The implementations, as conda-forge packages.
const (
	MinIO     = "minio-server=2025.01.20.14.49.07"
	SeaweedFS = "seaweedfs=4.18"
	Garage    = "garage=2.2.0" // ignores create-only writes
)

// Every server has this bucket and these credentials, whose form is the one that Garage requires.
const (
	Bucket = "highwater"
	Key    = "GK000000000000000000000001"
	Secret = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
)

// UseCredentials gives the credentials to this process and to the brokers and commands that it starts.
func UseCredentials() {
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": Key, "AWS_SECRET_ACCESS_KEY": Secret, "AWS_REGION": "us-east-1",
	} {
		_ = os.Setenv(name, value) // the names are valid
		process.Environment = append(process.Environment, name+"="+value)
	}
}

// Server is an S3 server in a child process. It is killed when its test ends.
type Server struct {
	Address string
	client  *minio.Client
	args    []string
	log     string
	cmd     *exec.Cmd
	setUp   func(context.Context) error // if not nil, it must succeed once before the server accepts requests
}

// New installs an implementation if necessary, starts it and creates Bucket.
func New(t testing.TB, implementation string) *Server {
	t.Helper()
	return newServer(t, implementation, t.TempDir())
}

// NewIsolated is like New, but the server keeps its objects in memory and has the lowest priority. It then competes
// with brokers as little as a server on their host can.
func NewIsolated(t testing.TB, implementation string) *Server {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "highwater-s3-") //nolint:usetesting // t.TempDir is on disk
	target.Must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) }) // a failure leaves only a temporary directory
	return newServer(t, implementation, dir, "nice", "-n", "19")
}

// Install downloads an implementation unless it is cached, and returns the directory of its programs.
func Install(t testing.TB, implementation string) string {
	t.Helper()
	return filepath.Join(cache.Dir(t, "s3", []byte(implementation), func(dir string) {
		cache.Run(t, dir, "micromamba", "create", "-y", "-q", "-p", filepath.Join(dir, "env"), "-c", "conda-forge",
			implementation)
	}), "env", "bin")
}

// newServer keeps the objects in dir. wrapper precedes the server's command line.
func newServer(t testing.TB, implementation, dir string, wrapper ...string) *Server {
	t.Helper()
	bin := Install(t, implementation)
	s := &Server{Address: process.FreeAddress(t), log: filepath.Join(t.TempDir(), "log")}
	switch implementation {
	case MinIO:
		s.args = []string{filepath.Join(bin, "minio"), "server", dir, "--address", s.Address}
	case Garage:
		s.configureGarage(t, filepath.Join(bin, "garage"), dir)
	default:
		port := func(address string) string { return address[len("127.0.0.1:"):] }
		s.args = []string{
			filepath.Join(bin, "weed"), "server", "-dir=" + dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-s3",
			"-s3.port=" + port(s.Address), "-s3.port.iceberg=0", "-master.volumeSizeLimitMB=1024", "-volume.max=64",
		}
		for _, flag := range []string{
			"s3.port.grpc", "master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port",
			"filer.port.grpc",
		} {
			s.args = append(s.args, "-"+flag+"="+port(process.FreeAddress(t)))
		}
	}
	s.args = append(wrapper, s.args...)
	var err error
	s.client, err = minio.New(s.Address, &minio.Options{
		Creds: credentials.NewStaticV4(Key, Secret, ""), Region: "us-east-1", MaxRetries: 1,
	})
	target.Must(t, err)
	t.Cleanup(s.Kill)
	s.Start(t)
	return s
}

// Endpoint returns the URL of the server.
func (s *Server) Endpoint() string { return "http://" + s.Address }

// Start starts the server and waits until it accepts objects.
func (s *Server) Start(t testing.TB) {
	t.Helper()
	log, err := os.Create(s.log)
	target.Must(t, err)
	defer func() { _ = log.Close() }() // the child has its own descriptor
	s.cmd = exec.Command(s.args[0], s.args[1:]...)
	s.cmd.Stdout, s.cmd.Stderr, s.cmd.Dir, s.cmd.Env = log, log, filepath.Dir(s.log), []string{
		"HOME=" + filepath.Dir(s.log), "MINIO_ROOT_USER=" + Key, "MINIO_ROOT_PASSWORD=" + Secret, "MINIO_BROWSER=off",
		"MINIO_UPDATE=off", "AWS_ACCESS_KEY_ID=" + Key, "AWS_SECRET_ACCESS_KEY=" + Secret,
	}
	target.Must(t, process.StartChild(s.cmd))
	for begun := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		if err = s.ready(t.Context()); err == nil {
			return
		} else if time.Since(begun) > 3*time.Minute {
			output, _ := os.ReadFile(s.log) // best effort
			t.Fatalf("%s does not start: %v\n%s", s.args[0], err, output[max(0, len(output)-4000):])
		}
	}
}

func (s *Server) ready(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if s.setUp != nil {
		if err := s.setUp(ctx); err != nil {
			return err
		}
		s.setUp = nil
	}
	exists, err := s.client.BucketExists(ctx, Bucket)
	if err == nil && !exists {
		err = s.CreateBucket(ctx, Bucket)
	}
	if err == nil {
		_, err = s.client.PutObject(ctx, Bucket, "ready", bytes.NewReader(make([]byte, 4096)), 4096,
			minio.PutObjectOptions{})
	}
	return err
}

// CreateBucket creates an empty bucket.
func (s *Server) CreateBucket(ctx context.Context, name string) error {
	return s.client.MakeBucket(ctx, name, minio.MakeBucketOptions{})
}

// CreateLockedBucket creates a bucket in which no version of an object can be deleted for a day.
func (s *Server) CreateLockedBucket(ctx context.Context, name string) error {
	if err := s.client.MakeBucket(ctx, name, minio.MakeBucketOptions{ObjectLocking: true}); err != nil {
		return err
	}
	return s.client.SetObjectLockConfig(ctx, name, new(minio.Compliance), new(uint(1)), new(minio.Days))
}

// Kill sends SIGKILL, if the server is running, and waits for the exit.
func (s *Server) Kill() {
	if s.cmd != nil {
		_ = s.cmd.Process.Kill() // it may have exited
		_ = s.cmd.Wait()         // reports the signal
		s.cmd = nil
	}
}
