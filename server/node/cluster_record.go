package node

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/highwater-log/highwater/server/files"
)

// clusterRecord is a file outside the data directories that has their cluster ID. A disk that is lost or not mounted
// looks like a new one, and only this file tells the broker that it must not create a cluster.
type clusterRecord struct {
	paths []string // where the file may be, in order of preference
	data  string   // the data directories; "" if the broker keeps no record
	// lost describes the file and the remedy if the data directories have no cluster ID despite it, or is "".
	lost string
}

// newClusterRecord returns the record of dataDirs in one of dirs. Its name depends on dataDirs, because brokers can
// share dirs.
func newClusterRecord(dirs, dataDirs []string) clusterRecord {
	if len(dirs) == 0 {
		return clusterRecord{}
	}
	dataDirs = absolutePaths(slices.Clone(dataDirs))
	slices.Sort(dataDirs)
	r := clusterRecord{data: strings.Join(dataDirs, ",")}
	digest := sha256.Sum256([]byte(r.data))
	for _, dir := range absolutePaths(slices.Clone(dirs)) {
		contains := func(data string) bool { return strings.HasPrefix(dir+"/", data+"/") }
		if !slices.ContainsFunc(dataDirs, contains) {
			r.paths = append(r.paths, filepath.Join(dir, fmt.Sprintf("highwater-%x.cluster-id", digest[:6])))
		}
	}
	return r
}

// checkNewDirectory is called if the data directories have no cluster ID, and sets r.lost.
func (r *clusterRecord) checkNewDirectory() error {
	for _, path := range r.paths {
		_, err := os.Stat(path)
		switch {
		case errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.ENOTDIR):
			continue // The broker cannot have written there.
		case err != nil:
			return fmt.Errorf("find out whether this broker has been in a cluster: %w", err)
		}
		text, _ := os.ReadFile(path) // The ID only improves the message.
		id, _, _ := strings.Cut(string(text), "\n")
		r.lost = fmt.Sprintf("%s has none of the data of cluster %.22s, which it has held. If a disk is not mounted, "+
			"mount it and restart the broker. To give up that data and create an empty cluster, delete %s, do the "+
			"same on the other brokers, and restart them", r.data, id, path)
		break
	}
	return nil
}

// save writes the file to the first directory that takes it.
func (r *clusterRecord) save(cluster string) (failures error) {
	text := fmt.Sprintf("%s\n# While this file exists, a broker creates no new cluster in %s.\n", cluster, r.data)
	for _, path := range r.paths {
		if old, err := os.ReadFile(path); err == nil && string(old) == text {
			return nil
		}
	}
	for _, path := range r.paths {
		dir := filepath.Dir(path)
		err := os.MkdirAll(dir, 0o750)
		if err == nil {
			err = os.WriteFile(path, []byte(text), 0o644)
		}
		if err == nil {
			return errors.Join(files.SyncPath(path), files.SyncPath(dir), files.SyncPath(filepath.Dir(dir)))
		}
		failures = errors.Join(failures, err)
	}
	return errors.Join(failures, errors.New("no writable directory is outside the data directories"))
}

// checkClusterRecord refuses new data directories that have been in a cluster, unless other voters can refill them.
func (s *Server) checkClusterRecord() error {
	if err := s.record.checkNewDirectory(); err != nil || s.record.lost == "" {
		return err
	}
	if !s.hasOtherVoters() {
		return dataDirError("%s", s.record.lost)
	}
	s.log.Warn("the broker can rejoin its cluster, but will not create one", "reason", s.record.lost)
	return nil
}

// saveClusterRecord records the cluster of a broker that is ready.
func (s *Server) saveClusterRecord() {
	im := s.Image()
	if s.record.data == "" || im == nil {
		return
	}
	if err := s.record.save(im.ClusterID()); err != nil {
		s.log.Warn("cannot record the cluster ID, so lost disks would look like a new cluster: set cluster.id.dir",
			"error", err)
	}
}
