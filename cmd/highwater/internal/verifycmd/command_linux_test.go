package verifycmd

import (
	"context"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"
)

// silentAddress returns an address that drops connection attempts, as Linux does if the accept queue is full.
func silentAddress(t *testing.T) string {
	t.Helper()
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	must(err)
	t.Cleanup(func() { must(unix.Close(fd)) })
	must(unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	must(unix.Listen(fd, 0))
	bound, err := unix.Getsockname(fd)
	must(err)
	address := fmt.Sprint("127.0.0.1:", bound.(*unix.SockaddrInet4).Port)
	queued, err := net.Dial("tcp", address)
	must(err)
	t.Cleanup(func() { must(queued.Close()) })
	return address
}

func TestClientOptions_LimitConnectionAttemptsByTheRequestTimeout(t *testing.T) {
	c := &command{}
	c.client.Bootstrap = []string{silentAddress(t)}
	c.client.Timeout = time.Minute
	c.config.RequestTimeout = 200 * time.Millisecond
	options, err := c.clientOptions(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
	defer cancel()
	dial := client.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
	_, err = dial(ctx, "tcp", c.client.Bootstrap[0])
	if deadline, _ := ctx.Deadline(); err == nil || !time.Now().Before(deadline) {
		t.Errorf("got %v, want the attempt to time out before the caller's deadline", err)
	}
}
