package device

import (
	"errors"
	"fmt"
	"net/rpc"
	"sync"
	"time"
)

// serviceName is the name of the supervisor's RPC service.
const serviceName = "Device"

// service is the RPC service that the supervisor offers to the test process. The supervisor must never access a file
// system on its own devices: it could deadlock in uninterruptible I/O.
type service struct {
	mu     sync.Mutex
	images []*image
	served []*server
}

// Empty is an empty RPC argument or reply.
type Empty struct{}

// Ref identifies a device in an RPC.
type Ref struct{ Device int }

// CreateArgs gives the FUSE mount point and the size in bytes of a new device.
type CreateArgs struct {
	Dir  string
	Size int64
}

// ArmArgs schedules a power loss during the N-th request from now, or immediately if N is 0.
type ArmArgs struct {
	Device int
	N      int
	Loss   Loss
}

// DropFlushesArgs sets whether a device ignores flushes.
type DropFlushesArgs struct {
	Device int
	Drop   bool
}

// DelayArgs sets the latency added to each request.
type DelayArgs struct {
	Device int
	Delay  time.Duration
}

// FailWriteArgs selects a write by some of its bytes.
type FailWriteArgs struct {
	Device  int
	Content []byte
}

// BlockArgs identifies a device block by its byte offset.
type BlockArgs struct {
	Device int
	At     int64
}

// Stats holds a device's request counters and its unflushed bytes.
type Stats struct {
	Counts
	Unflushed int64
}

func (s *service) image(device int) *image {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.images[device]
}

// Create creates an empty device and mounts its backing file.
func (s *service) Create(p CreateArgs, device *int) error {
	m, err := newImage(p.Size)
	if err != nil {
		return err
	}
	f, err := serve(m, p.Dir)
	if err != nil {
		return errors.Join(err, m.close())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	*device = len(s.images)
	s.images, s.served = append(s.images, m), append(s.served, f)
	return nil
}

// Destroy unmounts a device's backing file and frees its memory.
func (s *service) Destroy(w Ref, _ *Empty) error {
	s.mu.Lock()
	m, f := s.images[w.Device], s.served[w.Device]
	s.mu.Unlock()
	m.shutDown()
	return errors.Join(f.close(), m.close())
}

// PowerOn starts a boot and returns its number.
func (s *service) PowerOn(w Ref, boot *int) error {
	*boot = s.image(w.Device).powerOn()
	return nil
}

// Arm schedules or triggers a power loss.
func (s *service) Arm(a ArmArgs, _ *Empty) error {
	m := s.image(a.Device)
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.off:
	case a.N == 0:
		m.losePower(a.Loss)
	default:
		m.left, m.loss = a.N, a.Loss
	}
	return nil
}

// AwaitPowerLoss blocks until the current boot loses power.
func (s *service) AwaitPowerLoss(w Ref, _ *Empty) error {
	m := s.image(w.Device)
	m.mu.Lock()
	powerLost := m.powerLost
	m.mu.Unlock()
	<-powerLost
	return nil
}

// Release fails the requests blocked by a power loss.
func (s *service) Release(w Ref, _ *Empty) error {
	m := s.image(w.Device)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.release()
	return nil
}

// shutDown cuts the power of all devices and fails their blocked requests.
func (s *service) shutDown() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range s.images {
		m.shutDown()
	}
}

// DropFlushes sets whether the device ignores flushes.
func (s *service) DropFlushes(l DropFlushesArgs, _ *Empty) error {
	m := s.image(l.Device)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.dropFlushes = l.Drop
	return nil
}

// SetDelay sets the latency added to each request.
func (s *service) SetDelay(d DelayArgs, _ *Empty) error {
	m := s.image(d.Device)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.setDelay(d.Delay)
	return nil
}

// FailWrite makes one write fail.
func (s *service) FailWrite(a FailWriteArgs, _ *Empty) error {
	m := s.image(a.Device)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.failing = a.Content
	return nil
}

// MakeUnreadable makes a block unreadable until it is overwritten.
func (s *service) MakeUnreadable(at BlockArgs, _ *Empty) error {
	m := s.image(at.Device)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.bad[at.At/block] = true
	return nil
}

// Stats returns the device's statistics.
func (s *service) Stats(w Ref, f *Stats) error {
	m := s.image(w.Device)
	m.mu.Lock()
	defer m.mu.Unlock()
	*f = Stats{Counts: m.count, Unflushed: m.held}
	return nil
}

// supervisor is the connection to the process that serves the devices.
var supervisor *rpc.Client

// call makes an RPC to the supervisor. It panics on failure, because no device works without the supervisor.
func call(method string, arg, reply any) {
	if err := supervisor.Call(serviceName+"."+method, arg, reply); err != nil {
		panic(fmt.Errorf("device supervisor: %s: %w", method, err))
	}
}
