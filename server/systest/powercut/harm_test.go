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

// harms are copies of what cuts have left, each with one block harmed, and what they came to.
type harms struct {
	broker                *process.Broker // of every copy, one after the other
	whole, named, refused int
}

// newHarms is none yet.
func (r *rig) newHarms(t *testing.T) *harms {
	t.Helper()
	return &harms{broker: process.New(t, r.binary, filepath.Join(t.TempDir(), "harmed"), r.args...)}
}

// harm copies what a cut has left, harms one block of the copy, and starts a broker on it: whatever was acknowledged is served, or
// refused by name, or the start is. The disk itself stays as the cut left it, for the rounds to come. An error is a finding.
func (r *rig) harm(t *testing.T) (err error) {
	t.Helper()
	b := r.harms.broker
	defer func() {
		b.End()
		err = errors.Join(err, os.RemoveAll(b.Data))
	}()
	if err := damage.Copy(r.brokers[0].Data, b.Data); err != nil {
		return err
	}
	what, err := damage.Draw(b.Data, r.rand)
	if errors.Is(err, damage.ErrNoBlock) {
		t.Logf("nothing is harmed: %v", err)
		return nil
	}
	if err != nil {
		return err
	}
	came, err := r.survive(t)
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	t.Logf("%s: %s", what, came)
	return nil
}

// survive starts the broker of the harmed copy, and says what it makes of it.
func (r *rig) survive(t *testing.T) (string, error) {
	t.Helper()
	b := r.harms.broker
	for {
		b.Address = process.FreeAddress(t)
		b.Launch(t)
		up, err := b.Settle(patience)
		if err != nil {
			return "", err
		}
		if up {
			return r.survey(t)
		}
		b.End()
		said := b.Told()
		if strings.Contains(said, "address already in use") {
			continue // somebody was faster
		}
		_, reason, found := strings.Cut(said, "\nhighwater: ")
		if !found || strings.Contains(said, "goroutine ") || strings.Contains(said, "broken law") {
			return "", fmt.Errorf("the broker ends without a reason:\n%s", said)
		}
		r.harms.refused++
		return fmt.Sprintf("refused: %.200s", strings.TrimSpace(reason)), nil
	}
}

// survey asks the broker of the harmed copy for everything that was ever acknowledged.
func (r *rig) survey(t *testing.T) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	shelves, err := r.books.Survey(ctx, r.harms.broker.Address)
	if err != nil {
		return "", err
	}
	missing := 0
	for i := range shelves {
		s := &shelves[i]
		if s.Wrong != "" {
			return "", errors.New(s.Wrong)
		}
		if s.Silent() {
			return "", errors.Join(fmt.Errorf("partition %d gives %d records, and lacks %d without a word", s.Partition, s.Read, s.Missing), s.Refused)
		}
		missing += s.Missing
	}
	if missing == 0 {
		r.harms.whole++
		return "everything is served", nil
	}
	r.harms.named++
	return fmt.Sprintf("%d records are refused by name", missing), nil
}
