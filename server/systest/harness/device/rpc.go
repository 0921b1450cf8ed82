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
	served []*server
}

// Empty is an empty RPC argument or reply.
type Empty struct{}

// Args identifies a device in an RPC. Each method reads at most the fields that name it.
type Args struct {
	Device  int
	N       int           // Arm: the power fails during the N-th request from now, or immediately if N is 0
	Loss    Loss          // Arm
	Drop    bool          // DropFlushes
	Delay   time.Duration // SetDelay
	Content []byte        // FailWrite: some bytes of the write
	At      int64         // MakeUnreadable: a byte offset in the block
}

// CreateArgs gives the FUSE mount point and the size in bytes of a new device.
type CreateArgs struct {
	Dir  string
	Size int64
}

func (s *service) server(device int) *server {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.served[device]
}

// locked calls do with the image of a device, and holds its lock meanwhile. It returns nil, as the result of an RPC.
func (s *service) locked(a Args, do func(*image)) error {
	m := s.server(a.Device).image
	m.mu.Lock()
	defer m.mu.Unlock()
	do(m)
	return nil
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
	*device = len(s.served)
	s.served = append(s.served, f)
	return nil
}

// Destroy unmounts a device's backing file and frees its memory.
func (s *service) Destroy(a Args, _ *Empty) error {
	f := s.server(a.Device)
	return errors.Join(f.close(), f.image.close())
}

// PowerOn starts a boot and returns its number.
func (s *service) PowerOn(a Args, boot *int) error {
	*boot = s.server(a.Device).image.powerOn()
	return nil
}

// Arm schedules or triggers a power loss.
func (s *service) Arm(a Args, _ *Empty) error {
	return s.locked(a, func(m *image) {
		switch {
		case m.off:
		case a.N == 0:
			m.losePower(a.Loss)
		default:
			m.left, m.loss = a.N, a.Loss
		}
	})
}

// AwaitPowerLoss blocks until the current boot loses power.
func (s *service) AwaitPowerLoss(a Args, _ *Empty) error {
	m := s.server(a.Device).image
	m.mu.Lock()
	powerLost := m.powerLost
	m.mu.Unlock()
	<-powerLost
	return nil
}

// Release fails the requests blocked by a power loss.
func (s *service) Release(a Args, _ *Empty) error {
	return s.locked(a, func(m *image) { m.release() })
}

// shutDown cuts the power of all devices, and makes their blocked and future requests fail.
func (s *service) shutDown() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.served {
		_ = f.close() // The device may be gone already.
	}
}

// DropFlushes sets whether the device ignores flushes.
func (s *service) DropFlushes(a Args, _ *Empty) error {
	return s.locked(a, func(m *image) { m.dropFlushes = a.Drop })
}

// SetDelay sets the latency added to each request.
func (s *service) SetDelay(a Args, _ *Empty) error {
	return s.locked(a, func(m *image) { m.setDelay(a.Delay) })
}

// FailWrite makes one write fail.
func (s *service) FailWrite(a Args, _ *Empty) error {
	return s.locked(a, func(m *image) { m.failing = a.Content })
}

// MakeUnreadable makes a block unreadable until it is overwritten.
func (s *service) MakeUnreadable(a Args, _ *Empty) error {
	return s.locked(a, func(m *image) { m.bad[a.At/block] = true })
}

// Stats returns the device's request counters.
func (s *service) Stats(a Args, c *Counts) error {
	return s.locked(a, func(m *image) { *c = m.count })
}

// supervisor is the connection to the process that serves the devices.
var supervisor *rpc.Client

// call makes an RPC to the supervisor. It panics on failure, because no device works without the supervisor.
func call(method string, arg, reply any) {
	if err := supervisor.Call(serviceName+"."+method, arg, reply); err != nil {
		panic(fmt.Errorf("device supervisor: %s: %w", method, err))
	}
}
