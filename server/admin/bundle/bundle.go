package bundle

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/admin"
)

// Options configure Write.
type Options struct {
	// Directory is the top-level directory of the archive.
	Directory string
	// Version identifies the program that writes the bundle.
	Version string
	// Open returns a client of the cluster that works until ctx is done.
	Open func(ctx context.Context) (*kgo.Client, error)
	// Direct has the security settings for connections to single brokers.
	Direct []kgo.Opt
	// Bootstrap has the addresses to query if the cluster cannot list its brokers.
	Bootstrap []string
	// Timeout limits each part.
	Timeout time.Duration
	// Profile is the length of the CPU profiles. With 0 there are none.
	Profile time.Duration
	// Progress is called for each node, and for the cluster, with the number of its parts that are missing.
	Progress func(directory string, missing int)
}

// Manifest lists the parts of a bundle in the order of their names.
type Manifest struct {
	Version string    `json:"version"`
	Created time.Time `json:"created"`
	Parts   []Part    `json:"parts"`
}

// Part is a file of a bundle, or a file or directory that is missing because of Error.
type Part struct {
	Name  string `json:"name"`
	Bytes int    `json:"bytes"`
	Error string `json:"error,omitempty"`
}

// collector writes one bundle.
type collector struct {
	Options

	mu       sync.Mutex
	archive  *tar.Writer
	manifest Manifest
	err      error // the first failure to write
}

// Write collects a bundle and writes it to w as a gzipped tar archive. It fails only if w does, or if ctx ends.
func Write(ctx context.Context, w io.Writer, o Options) (*Manifest, error) {
	compressed := gzip.NewWriter(w)
	c := &collector{
		Options: o, archive: tar.NewWriter(compressed),
		manifest: Manifest{Version: o.Version, Created: time.Now().UTC()},
	}
	cl, err := o.Open(ctx)
	if err != nil {
		c.add(clusterDirectory, nil, err)
		c.collectNodes(ctx, nil)
	} else {
		defer cl.Close()
		var cluster sync.WaitGroup
		cluster.Go(func() { c.collectCluster(ctx, cl) })
		c.collectNodes(ctx, cl)
		cluster.Wait()
	}
	slices.SortFunc(c.manifest.Parts, func(a, b Part) int { return cmp.Compare(a.Name, b.Name) })
	content, err := encode(c.manifest, nil)
	c.writeFile("manifest.json", content)
	return &c.manifest, errors.Join(ctx.Err(), err, c.err, c.archive.Close(), compressed.Close())
}

// encode returns value as JSON unless err is set.
func encode(value any, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	content, err := json.MarshalIndent(value, "", "  ")
	return append(content, '\n'), err
}

// add writes a part, or records why it is missing.
func (c *collector) add(name string, content []byte, err error) {
	if !strings.HasSuffix(name, profileSuffix) {
		content = hideURLSecrets(content)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		reason := hideURLSecrets([]byte(admin.ErrorText(err)))
		c.manifest.Parts = append(c.manifest.Parts, Part{Name: name, Error: string(reason)})
		return
	}
	c.manifest.Parts = append(c.manifest.Parts, Part{Name: name, Bytes: len(content)})
	c.writeFile(name, content)
}

// writeFile adds a file to the archive. The caller holds mu, or is the only goroutine.
func (c *collector) writeFile(name string, content []byte) {
	if c.err == nil {
		c.err = c.archive.WriteHeader(&tar.Header{
			Name: c.Directory + "/" + name, Mode: 0o600, Size: int64(len(content)), ModTime: c.manifest.Created,
		})
	}
	if c.err == nil {
		_, c.err = c.archive.Write(content)
	}
}

// finish reports the progress for a directory whose parts have all been added.
func (c *collector) finish(directory string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	missing := 0
	for _, p := range c.manifest.Parts {
		if top, _, _ := strings.Cut(p.Name, "/"); top == directory && p.Error != "" {
			missing++
		}
	}
	c.Progress(directory, missing)
}

// The user information and the query of a URL, in plain text or within a JSON string.
var (
	urlUser  = regexp.MustCompile(`://(?:[^\s"\\/]|\\u[0-9a-f]{4})+@`)
	urlQuery = regexp.MustCompile(`(://[^\s"\\?]*)\?(?:[^\s"\\]|\\u[0-9a-f]{4})+`)
)

// hideURLSecrets removes the parts of URLs that can hold credentials. Brokers omit the configs that are secret, but an
// error message or an operator can put such a URL elsewhere.
func hideURLSecrets(text []byte) []byte {
	return urlQuery.ReplaceAll(urlUser.ReplaceAll(text, []byte("://[hidden]@")), []byte("$1?[hidden]"))
}
