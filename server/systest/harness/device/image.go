package device

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Sector is the atomic write unit in bytes. A power loss keeps or loses whole sectors.
const Sector = 512

// atomicBelow is the device offset below which writes are never torn. ext4 verifies its superblock (two sectors at
// byte 1,024) before journal replay, and cannot mount if it is torn. No application can protect against that.
const atomicBelow = 4096

// block is the granularity of read errors, in bytes: a drive's physical sector size.
const block = 4096

// maxCacheBytes limits unflushed writes. Like a real drive, a full cache writes back its older half.
const maxCacheBytes = 256 << 20

// Loss describes which unflushed writes survive a power loss.
type Loss struct {
	Seed uint64
	// Kept is the survival probability in sixteenths: 0 loses everything, 16 keeps everything.
	Kept int
	// PerWrite decides survival once per write rather than per sector.
	PerWrite bool
}

// String describes l for test output.
func (l Loss) String() string {
	unit := "sectors"
	if l.PerWrite {
		unit = "writes"
	}
	return fmt.Sprintf("%d/16 of unflushed %s survive, seed %d", l.Kept, unit, l.Seed)
}

// RandomLoss returns a Loss that keeps all, none or some of the unflushed data.
func RandomLoss(r *rand.Rand) Loss {
	return Loss{Seed: r.Uint64(), Kept: []int{0, 0, 1, 4, 8, 12, 15, 16}[r.IntN(8)], PerWrite: r.IntN(3) == 0}
}

// Counts holds a device's request counters.
type Counts struct {
	Writes, Flushes int
	Bytes           int64 // written
}

// image is a storage medium with a volatile write cache.
//
//	write        updates cached, which serves reads, and appends to log
//	flush        applies log to medium
//	power loss   applies part of log to medium, then resets cached to medium
type image struct {
	size int64

	mu           sync.Mutex
	cached       *os.File
	medium       *os.File
	log          []write
	held         int64 // bytes in log
	count        Counts
	dropFlushes  bool
	delay        time.Duration  // added to each request
	delayChanged chan struct{}  // closed when delay changes
	failing      []byte         // if not empty, the next write that contains these bytes fails
	bad          map[int64]bool // numbers of blocks that are unreadable until overwritten

	boot      int           // power-on count; requests from earlier boots fail
	powerLost chan struct{} // closed when this boot loses power
	resume    chan struct{} // closed to release requests blocked by the power loss
	off       bool
	left      int // requests until the armed power loss; 0 if not armed
	loss      Loss
}

// write is one write in the cache.
type write struct {
	offset int64
	data   []byte
}

// newImage returns an empty, sparse in-memory image.
func newImage(size int64) (*image, error) {
	m := &image{
		size: size, bad: map[int64]bool{}, powerLost: make(chan struct{}), resume: make(chan struct{}),
		delayChanged: make(chan struct{}),
	}
	for _, f := range []**os.File{&m.cached, &m.medium} {
		fd, err := unix.MemfdCreate(Prefix, unix.MFD_CLOEXEC)
		if err != nil {
			return nil, fmt.Errorf("create memfd for device image: %w", err)
		}
		*f = os.NewFile(uintptr(fd), Prefix)
		if err := (*f).Truncate(size); err != nil {
			return nil, fmt.Errorf("resize device image to %d bytes: %w", size, err)
		}
	}
	return m, nil
}

func (m *image) close() error {
	return errors.Join(m.cached.Close(), m.medium.Close())
}

// powerOn starts a boot and returns its number.
func (m *image) powerOn() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.boot++
	m.off, m.left = false, 0
	m.powerLost, m.resume = make(chan struct{}), make(chan struct{})
	return m.boot
}

// setDelay sets the latency of all requests, including those in flight. The caller must hold mu.
func (m *image) setDelay(delay time.Duration) {
	m.delay = delay
	close(m.delayChanged)
	m.delayChanged = make(chan struct{})
}

// waitDelay sleeps for the configured delay, which may change meanwhile.
func (m *image) waitDelay() {
	for begun := time.Now(); ; {
		m.mu.Lock()
		left, changed := m.delay-time.Since(begun), m.delayChanged
		m.mu.Unlock()
		if left <= 0 {
			return
		}
		select {
		case <-changed:
		case <-time.After(left):
		}
	}
}

// enter admits a request and returns true with mu held. If the power is off, it blocks until release and returns
// false. A request from an earlier boot fails immediately.
func (m *image) enter(boot int) bool {
	m.waitDelay()
	m.mu.Lock()
	if boot == m.boot && !m.off {
		return true
	}
	resume := m.resume
	stale := boot != m.boot
	m.mu.Unlock()
	if !stale {
		<-resume
	}
	return false
}

// countDown counts a request and reports whether it triggered the armed power loss. The caller must hold mu.
func (m *image) countDown() bool {
	if m.left == 0 {
		return false
	}
	m.left--
	if m.left > 0 {
		return false
	}
	m.losePower(m.loss)
	return true
}

// read fills p and reports whether it succeeded.
func (m *image) read(boot int, p []byte, offset int64) bool {
	if !m.enter(boot) {
		return false
	}
	defer m.mu.Unlock()
	for n := offset / block; n*block < offset+int64(len(p)); n++ {
		if m.bad[n] {
			return false
		}
	}
	_, err := m.cached.ReadAt(p, offset)
	return err == nil
}

// write caches p. It returns false if power is lost before the write is acknowledged.
func (m *image) write(boot int, p []byte, offset int64) bool {
	if !m.enter(boot) {
		return false
	}
	if len(m.failing) > 0 && bytes.Contains(p, m.failing) {
		m.failing = nil
		m.leave(false)
		return false
	}
	for n := offset / block; len(m.bad) > 0 && n*block < offset+int64(len(p)); n++ {
		delete(m.bad, n) // a drive remaps the sector
	}
	_, err := m.cached.WriteAt(p, offset)
	m.log = append(m.log, write{offset: offset, data: append([]byte(nil), p...)})
	m.held += int64(len(p))
	m.count.Writes++
	m.count.Bytes += int64(len(p))
	if m.held > maxCacheBytes {
		m.spill()
	}
	return m.leave(m.countDown()) && err == nil
}

// flush makes all cached writes durable. A flush that triggers the power loss has no effect.
func (m *image) flush(boot int) bool {
	if !m.enter(boot) {
		return false
	}
	m.count.Flushes++
	if m.countDown() {
		return m.leave(true)
	}
	ok := true
	if !m.dropFlushes {
		ok = m.persist(len(m.log)) == nil
	}
	return m.leave(false) && ok
}

// leave unlocks mu. An interrupted request then blocks until release and fails.
func (m *image) leave(interrupted bool) bool {
	resume := m.resume
	m.mu.Unlock()
	if interrupted {
		<-resume
	}
	return !interrupted
}

// spill writes back the older half of the cache. The caller must hold mu.
func (m *image) spill() {
	n := 0
	for left := m.held / 2; left > 0; n++ {
		left -= int64(len(m.log[n].data))
	}
	_ = m.persist(n) // writes to memory do not fail
}

// persist applies the first n cached writes to the medium. The caller must hold mu.
func (m *image) persist(n int) error {
	for _, w := range m.log[:n] {
		if _, err := m.medium.WriteAt(w.data, w.offset); err != nil {
			return err
		}
		m.held -= int64(len(w.data))
	}
	m.log = slices.Delete(m.log, 0, n)
	return nil
}

// losePower persists the unflushed sectors that loss selects and discards the rest. The caller must hold mu.
func (m *image) losePower(loss Loss) {
	r := rand.New(rand.NewPCG(loss.Seed, 0))
	for _, w := range m.log {
		stays := r.IntN(16) < loss.Kept
		for at := 0; at < len(w.data); at += Sector {
			if !loss.PerWrite && (at == 0 || w.offset+int64(at) >= atomicBelow) {
				stays = r.IntN(16) < loss.Kept
			}
			if stays {
				m.must(m.medium.WriteAt(w.data[at:min(at+Sector, len(w.data))], w.offset+int64(at)))
			}
		}
	}
	buffer := make([]byte, 0, 1<<20)
	for _, w := range m.log {
		buffer = append(buffer[:0], w.data...)
		m.must(m.medium.ReadAt(buffer, w.offset))
		m.must(m.cached.WriteAt(buffer, w.offset))
	}
	clear(m.log)
	m.log, m.held, m.off = m.log[:0], 0, true
	close(m.powerLost)
}

// release unblocks the requests blocked by a power loss or a delay. The caller must hold mu.
func (m *image) release() {
	m.setDelay(0)
	select {
	case <-m.resume:
	default:
		close(m.resume)
	}
}

// shutDown cuts the power and fails all blocked requests.
func (m *image) shutDown() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.off {
		m.losePower(Loss{})
	}
	m.release()
}

// must panics if memfd I/O fails, because later test results would be meaningless.
func (m *image) must(_ int, err error) {
	if err != nil {
		panic(fmt.Errorf("device image: %w", err))
	}
}
