package backup

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"strings"
	"time"

	"github.com/highwater-log/highwater/core/backup"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/access"
)

// The frame of a manifest.
const (
	magic         = "HWBACKUP"
	endMark       = "HWBKEND\n"
	formatVersion = 1
	prefixSize    = len(magic) + 4 // with the version
	sectionHeader = 4 + 4          // length and checksum
)

// Limits in bytes on what a manifest or a chunk may make a reader allocate.
const (
	maxSummary  = 4 << 10 // with the prefix
	maxManifest = 2 << 30 // uncompressed
	maxChunk    = 1 << 30
)

// maxOffset limits the offsets of a log, and so the empty batches that lead up to them.
const maxOffset = 1 << 50

var (
	// ErrDamaged is wrapped by the error for an object that is corrupt or missing.
	ErrDamaged = backup.ErrDamaged
	// ErrNewerFormat is wrapped by the error for a manifest that a later release has written.
	ErrNewerFormat = errors.New("use the release of highwater that wrote it, or a later one")
)

// Summary describes a backup.
type Summary struct {
	ID      string    `json:"id"`
	Time    time.Time `json:"time"` // the backup has everything that was acknowledged before
	Cluster string    `json:"cluster"`
	// Previous is the ID of the newest backup when this one began, or "".
	Previous   string `json:"previous,omitempty"`
	Topics     int    `json:"topics"`
	Partitions int    `json:"partitions"`
	Groups     int    `json:"groups"`
	Users      int    `json:"users"`
	ACLs       int    `json:"acls"`
	Quotas     int    `json:"quotas"`
	// Bytes is the size of the batches that the backup refers to, and NewBytes that of those which it has copied.
	Bytes    int64 `json:"bytes"`
	NewBytes int64 `json:"new_bytes"`
	// Partial is set if the backup has given up anything. ExcludedTopics counts what the operator has left out.
	Partial        bool `json:"partial"`
	ExcludedTopics int  `json:"excluded_topics"`
}

// Omissions lists what a backup or a restore does not have.
type Omissions struct {
	Missing  []backup.Omission `json:"missing,omitempty"`
	Excluded []string          `json:"excluded,omitempty"` // topics that the operator has left out of the backup
}

func omissionsOf(s *backup.Snapshot) Omissions { return Omissions{s.Missing, s.Excluded} }

// Lines describes the first few omissions.
func (o Omissions) Lines() (lines []string) {
	for _, missing := range o.Missing[:min(len(o.Missing), maxProblems)] {
		lines = append(lines, "missing: "+missing.String())
	}
	if n := len(o.Missing) - maxProblems; n > 0 {
		lines = append(lines, fmt.Sprintf("missing: %d more", n))
	}
	if n := len(o.Excluded); n > 0 {
		lines = append(lines,
			fmt.Sprintf("excluded: %d topic(s), such as %s", n, strings.Join(o.Excluded[:min(n, maxProblems)], ", ")))
	}
	return lines
}

// manifest is all of a backup but its batches.
type manifest struct {
	Summary  Summary         `json:"-"`
	Snapshot backup.Snapshot `json:"snapshot"`
	Users    []access.User   `json:"users"`
	ACLs     []admin.ACL     `json:"acls"`
	Quotas   []admin.Quota   `json:"quotas"`
	Configs  *clusterConfigs `json:"configs"` // nil in the backups of older releases
}

// chunks calls f for each chunk.
func (m *manifest) chunks(f func(t *backup.Topic, partition int, c *backup.Chunk)) {
	for _, t := range m.Snapshot.Topics {
		for partition, l := range t.Logs {
			for i := range l.Chunks {
				f(t, partition, &l.Chunks[i])
			}
		}
	}
}

// summarize fills in the counts of the summary.
func (m *manifest) summarize() {
	s := &m.Summary
	s.Partial, s.ExcludedTopics = len(m.Snapshot.Missing) > 0, len(m.Snapshot.Excluded)
	s.Cluster, s.Time = m.Snapshot.Cluster, time.UnixMilli(m.Snapshot.TimeMs).UTC()
	s.Users, s.ACLs, s.Quotas, s.Groups = len(m.Users), len(m.ACLs), len(m.Quotas), countGroups(m.Snapshot.Offsets)
	for _, t := range m.Snapshot.Topics {
		if t.IsRestored() {
			s.Topics++
			s.Partitions += len(t.Logs)
		}
	}
	m.chunks(func(_ *backup.Topic, _ int, c *backup.Chunk) { s.Bytes += c.Size })
}

// countGroups counts the groups of sorted offsets.
func countGroups(offsets []backup.Offset) (n int) {
	for i := range offsets {
		if i == 0 || offsets[i].Group != offsets[i-1].Group {
			n++
		}
	}
	return n
}

func (m *manifest) encode() ([]byte, error) {
	summary, err := json.Marshal(m.Summary)
	if err != nil {
		return nil, err
	}
	plain, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	if len(plain) > maxManifest {
		return nil, fmt.Errorf("the manifest has %d bytes, more than %d: start again with --full",
			len(plain), maxManifest)
	}
	var body bytes.Buffer
	compressor := gzip.NewWriter(&body)
	_, err = compressor.Write(plain)
	if err := errors.Join(err, compressor.Close()); err != nil {
		return nil, err
	}
	data := binary.BigEndian.AppendUint32([]byte(magic), formatVersion)
	for _, section := range [][]byte{summary, body.Bytes()} {
		data = binary.BigEndian.AppendUint32(data, uint32(len(section)))
		data = binary.BigEndian.AppendUint32(data, record.Checksum(section))
		data = append(data, section...)
	}
	return append(data, endMark...), nil
}

func damaged(key, format string, args ...any) error {
	return fmt.Errorf("object %s %w: %s", key, ErrDamaged, fmt.Sprintf(format, args...))
}

// cutSection splits the first section off data.
func cutSection(key string, data []byte) (section, rest []byte, err error) {
	if len(data) < sectionHeader || int64(binary.BigEndian.Uint32(data)) > int64(len(data)-sectionHeader) {
		return nil, nil, damaged(key, "it is truncated")
	}
	end := sectionHeader + int(binary.BigEndian.Uint32(data))
	if record.Checksum(data[sectionHeader:end]) != binary.BigEndian.Uint32(data[4:]) {
		return nil, nil, damaged(key, "a checksum does not match")
	}
	return data[sectionHeader:end], data[end:], nil
}

// decodeSummary decodes the start of the manifest in object key, and returns the rest.
func decodeSummary(key string, data []byte) (s Summary, rest []byte, err error) {
	if len(data) < prefixSize || string(data[:len(magic)]) != magic {
		return s, nil, damaged(key, "it does not start with %s", magic)
	}
	switch version := binary.BigEndian.Uint32(data[len(magic):]); {
	case version > formatVersion:
		return s, nil, fmt.Errorf("object %s has format version %d, and this release reads up to %d: %w",
			key, version, formatVersion, ErrNewerFormat)
	case version == 0:
		return s, nil, damaged(key, "its format version is 0")
	}
	section, rest, err := cutSection(key, data[prefixSize:])
	if err != nil {
		return s, nil, err
	}
	if err := json.Unmarshal(section, &s); err != nil {
		return s, nil, damaged(key, "%v", err)
	}
	return s, rest, nil
}

func decodeManifest(key string, data []byte) (*manifest, error) {
	summary, rest, err := decodeSummary(key, data)
	if err != nil {
		return nil, err
	}
	section, rest, err := cutSection(key, rest)
	if err != nil {
		return nil, err
	}
	if string(rest) != endMark {
		return nil, damaged(key, "it lacks its end mark")
	}
	m := &manifest{Summary: summary}
	body, err := gzip.NewReader(bytes.NewReader(section))
	if err == nil {
		err = json.NewDecoder(io.LimitReader(body, maxManifest)).Decode(m)
	}
	if err == nil {
		err = validate(&m.Snapshot)
	}
	if err != nil {
		return nil, damaged(key, "%v", err)
	}
	return m, nil
}

// validate rejects a snapshot that no backup can have written.
func validate(s *backup.Snapshot) error {
	for i, t := range s.Topics {
		if t == nil || len(t.Logs) == 0 || i > 0 && t.Name <= s.Topics[i-1].Name {
			return errors.New("its topics are empty or out of order")
		}
		for partition, l := range t.Logs {
			if l == nil || !isValidLog(l) {
				return fmt.Errorf("the description of %s-%d is invalid", t.Name, partition)
			}
		}
	}
	for _, o := range s.Offsets {
		if t := s.Topic(o.Topic); t == nil || o.Partition < 0 || int(o.Partition) >= len(t.Logs) {
			return fmt.Errorf("group %q has an offset for the unknown partition %s-%d", o.Group, o.Topic, o.Partition)
		}
	}
	return nil
}

func isValidLog(l *backup.Log) bool {
	next := int64(0)
	for _, c := range l.Chunks {
		inStore := strings.HasPrefix(c.Object, dataPrefix) && fs.ValidPath(c.Object)
		fits := c.At >= 0 && c.At <= math.MaxInt32 && c.Size > 0 && c.Size <= maxChunk
		if !inStore || !fits || c.Base < next || c.Next <= c.Base {
			return false
		}
		next = c.Next
	}
	for _, txn := range l.Open {
		if txn == nil {
			return false
		}
	}
	return l.Start >= 0 && max(l.Start, next) <= maxOffset
}
