package simtool

import (
	"encoding/xml"
	"fmt"
	"io"

	"github.com/jstemmer/go-junit-report/v2/junit"

	quoting "github.com/highwater-log/highwater/core/quote"
)

// maxPassingCases limits the passing seeds that a JUnit suite lists one by one. CI systems reject larger files.
const maxPassingCases = 10_000

// writeJUnit writes one suite per shard, with one case per seed.
func writeJUnit(w io.Writer, shards []*sweepReport) error {
	suites := junit.Testsuites{Name: "highwater sim sweep"}
	for i, r := range shards {
		class := "highwater.sim." + r.Profile
		suite := junit.Testsuite{ID: i, Name: class + " shard " + r.Shard.String(), Time: fmt.Sprintf("%.3f", r.Wall)}
		suite.AddProperty("commit", r.Commit)
		suite.AddProperty("profile", r.Profile)
		suite.AddProperty("seeds", r.SeedList.String())
		for _, f := range r.Failures {
			suite.AddTestcase(junit.Testcase{
				Classname: class, Name: fmt.Sprintf("seed %d", f.Seed),
				Failure: &junit.Result{Type: string(f.Checker), Message: f.Text, Data: quoting.Lines(f.details())},
			})
		}
		for index := range uint64(min(r.Seeds, maxPassingCases)) {
			if seed, _ := r.SeedList.At(r.Shard, index); r.failureOf(seed) == nil {
				suite.AddTestcase(junit.Testcase{Classname: class, Name: fmt.Sprintf("seed %d", seed)})
			}
		}
		if rest := r.Seeds - suite.Tests; rest > 0 {
			suite.AddTestcase(junit.Testcase{Classname: class, Name: fmt.Sprintf("%d more seeds", rest)})
		}
		for _, g := range r.Warnings { // JUnit has no verdict between passed and failed.
			suite.AddTestcase(junit.Testcase{
				Classname: class, Name: "warning " + string(g.Checker),
				SystemOut: &junit.Output{Data: quoting.Lines(g.String())},
			})
		}
		if err := r.incomplete(); err != nil {
			suite.AddTestcase(junit.Testcase{
				Classname: class, Name: "sweep", Error: &junit.Result{Message: err.Error()},
			})
		}
		if err := r.vacuousScenarios(); err != nil {
			suite.AddTestcase(junit.Testcase{
				Classname: class, Name: "scenarios", Failure: &junit.Result{Type: "vacuous", Message: err.Error()},
			})
		}
		if err := r.coldProbes(); err != nil {
			suite.AddTestcase(junit.Testcase{
				Classname: class, Name: "probes", Failure: &junit.Result{Type: "cold-probes", Message: err.Error()},
			})
		}
		suites.AddSuite(suite)
	}
	if _, err := io.WriteString(w, xml.Header); err != nil {
		return err
	}
	return suites.WriteXML(w)
}
