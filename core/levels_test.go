package core_test

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/core/store/journal"
	"github.com/highwater-log/highwater/net/kafka"
)

// formats returns the names of the formats that this build knows, each with the level that the controller enforces
// for it, or 0 if its writer checks the level.
func formats(t *testing.T) map[string]event.Level {
	all := map[string]event.Level{}
	for key := range int16(1<<15 - 1) {
		for version := int16(0); ; version++ {
			_, err := metadata.Decode(append(binary.AppendUvarint([]byte{1}, uint64(key)), byte(version)))
			if err != nil && strings.Contains(err.Error(), "unknown record") {
				break
			}
			all[fmt.Sprintf("record/%d/v%d", key, version)] = metadata.SchemaLevel(key, version)
		}
	}
	for _, d := range metadata.DynamicConfigs() {
		all["config/"+d.Name] = metadata.RequiredLevel(&metadata.ConfigRecord{Key: d.Name, Value: d.Default})
	}
	for kind := range 256 {
		if name := journal.EntryKind(kind).String(); !strings.HasPrefix(name, "kind-") {
			all[fmt.Sprintf("journal/%d/%s", kind, name)] = 0
		}
	}
	for _, api := range kafka.BrokerAPIs() {
		for v := api.Served; v <= api.Max; v++ {
			all[fmt.Sprintf("peer/%s/v%d", api.Name, v)] = 0
		}
	}
	codecs, err := os.ReadFile("event/wire_generated.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`\(\*(\w+)\) WireName`).FindAllSubmatch(codecs, -1) {
		all["message/"+string(m[1])] = 0
	}
	for v := uint32(store.OldestFormatVersion); v <= store.FormatVersion; v++ {
		all[fmt.Sprintf("store/v%d", v)] = 0
	}
	return all
}

// Every format has a feature level, and the formats of a released level never change.
func TestLevels(t *testing.T) {
	const file = "testdata/levels.txt"
	checksums := map[event.Level]uint32{event.BaseLevel: 0x05192951}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	unlisted := formats(t)
	byLevel := map[event.Level][]string{}
	for line := range strings.Lines(string(text)) {
		var name string
		var level event.Level
		_, err := fmt.Sscan(line, &name, &level)
		if err != nil || level < event.BaseLevel || level > event.MaxLevel && level != event.TestLevel {
			t.Fatalf("%s: %q is not a name and a level", file, line)
		}
		switch enforced, ok := unlisted[name]; {
		case !ok:
			t.Errorf("%s is listed twice, or no longer supported", name)
		case enforced != 0 && enforced != level:
			t.Errorf("%s is listed at level %d, but the controller allows it from level %d", name, level, enforced)
		}
		delete(unlisted, name)
		byLevel[level] = append(byLevel[level], name)
	}
	for _, name := range slices.Sorted(maps.Keys(unlisted)) {
		t.Errorf("no feature level: gate its use, then add to %s: %s %d", file, name, event.MaxLevel)
	}
	for level, want := range checksums {
		slices.Sort(byLevel[level])
		if sum := crc32.ChecksumIEEE([]byte(strings.Join(byLevel[level], " "))); sum != want {
			t.Errorf("level %d is released and must not change: its checksum is now %#x", level, sum)
		}
	}
}
