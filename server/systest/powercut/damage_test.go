package powercut

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/server/systest/damage"
	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// damageTrials counts the outcomes of starting a broker on damaged copies of the data directory.
type damageTrials struct {
	broker                    *process.Broker // reused for every copy
	intact, reported, refused int
}

func (h *harness) newDamageTrials(t *testing.T) *damageTrials {
	t.Helper()
	return &damageTrials{broker: process.New(t, h.binary, filepath.Join(t.TempDir(), "damaged"), h.args...)}
}

// runDamageTrial copies the data directory after a power loss, damages one block and starts a broker on the copy. It
// returns an error unless the broker serves all acknowledged records, reports their loss or refuses to start. The
// original is unchanged.
func (h *harness) runDamageTrial(t *testing.T) (err error) {
	t.Helper()
	b := h.trials.broker
	defer func() {
		b.EnsureKilled()
		err = errors.Join(err, os.RemoveAll(b.Data))
	}()
	if err := damage.Copy(h.brokers[0].Data, b.Data); err != nil {
		return err
	}
	what, err := injectRandom(b.Data, h.rand)
	if errors.Is(err, damage.ErrNoBlock) {
		t.Logf("nothing to damage: %v", err)
		return nil
	}
	if err != nil {
		return err
	}
	outcome, err := h.startOnDamagedCopy(t)
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	t.Logf("%s: %s", what, outcome)
	return nil
}

// startOnDamagedCopy starts the broker and describes the outcome.
func (h *harness) startOnDamagedCopy(t *testing.T) (string, error) {
	t.Helper()
	b := h.trials.broker
	for {
		b.Address = process.FreeAddress(t)
		b.Launch(t)
		up, err := b.AwaitReadyOrExit(timeout)
		if err != nil {
			return "", err
		}
		if up {
			return h.scanDamagedCopy(t)
		}
		b.EnsureKilled()
		output := b.Output()
		if strings.Contains(output, "address already in use") {
			continue // another process took the port
		}
		_, reason, found := strings.Cut(output, "\nhighwater: ")
		if !found || strings.Contains(output, "goroutine ") || strings.Contains(output, "invariant violated") {
			return "", fmt.Errorf("broker crashed or exited without an error message:\n%s", output)
		}
		h.trials.refused++
		return fmt.Sprintf("refused to start: %.200s", strings.TrimSpace(reason)), nil
	}
}

// scanDamagedCopy reads all acknowledged records and describes the outcome.
func (h *harness) scanDamagedCopy(t *testing.T) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	scans, err := h.ledger.Scan(ctx, h.trials.broker.Address)
	if err != nil {
		return "", err
	}
	missing := 0
	for i := range scans {
		s := &scans[i]
		if s.Wrong != "" {
			return "", errors.New(s.Wrong)
		}
		if s.SilentLoss() {
			return "", errors.Join(fmt.Errorf("partition %d returned %d records and silently lost %d",
				s.Partition, s.Read, s.Missing), s.Err)
		}
		missing += s.Missing
	}
	if missing == 0 {
		h.trials.intact++
		return "everything is served", nil
	}
	h.trials.reported++
	return fmt.Sprintf("%d records are reported as lost", missing), nil
}
