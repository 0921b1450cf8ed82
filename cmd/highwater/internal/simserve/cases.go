package simserve

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/sim/highwatertest/baseline"
)

const maxCases = 10_000

// testCase is an element of the response of GET /cases.
type testCase struct {
	Seed uint64 `json:"seed"` // for --seed
	// Chains holds the faults. A case stays valid without a chain, or without the last fault of one.
	Chains [][]string `json:"chains"`
}

// cases derives the cases of a search from what the clients have done in this cluster.
func (c *control) cases(w http.ResponseWriter, r *http.Request) error {
	query := r.URL.Query()
	seed, err := strconv.ParseUint(cmp.Or(query.Get("seed"), "1"), 10, 64)
	if err != nil {
		return fmt.Errorf("seed must be a number of at least 0, not %q", query.Get("seed"))
	}
	count, err := strconv.Atoi(cmp.Or(query.Get("count"), "20"))
	if err != nil || count < 1 || count > maxCases {
		return fmt.Errorf("count must be between 1 and %d, not %q", maxCases, query.Get("count"))
	}
	longest, err := time.ParseDuration(cmp.Or(query.Get("longest"), "5s")) // a test waits for it in real time
	if err != nil || longest <= 0 {
		return fmt.Errorf("longest must be a positive duration such as 15s, not %q", query.Get("longest"))
	}
	b, err := baseline.New(c.cluster.Activity(), longest)
	if err != nil {
		return conflict{err}
	}
	cases := make([]testCase, count)
	for i := range cases {
		rng := rand.New(rand.Mix2(seed, uint64(i)))
		cases[i].Seed = rng.Uint64N(baseline.Seeds)
		for _, chain := range b.Draw(rng) {
			var texts []string
			for _, f := range chain {
				texts = append(texts, f.String()+" generated") // Another run need not use the same names.
			}
			cases[i].Chains = append(cases[i].Chains, texts)
		}
	}
	writeJSON(w, cases)
	return nil
}
