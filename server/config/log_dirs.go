package config

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// MetadataLogDir is the key of Config.MetadataDir.
const MetadataLogDir = "metadata.log.dir"

func metadataDirKey() Key {
	return Key{Name: MetadataLogDir, Type: "path", Kafka: MetadataLogDir,
		Doc: "The directory in which the metadata log is created. Defaults to the first of log.dirs.",
		set: func(c *Config, v string) error {
			if strings.Contains(v, ",") {
				return fmt.Errorf("%q must name exactly one directory", v)
			}
			c.MetadataDir = v
			return nil
		}}
}

func clusterIDDirKey() Key {
	return Key{Name: "cluster.id.dir", Type: "path or off",
		Doc: "A directory on another disk than log.dirs that records the cluster ID, so that lost disks do not form " +
			"a new cluster. Defaults to the directory of the configuration file, or if that is not writable to " +
			"highwater-state in the user's configuration directory. It is off without a file or a remote voter.",
		set: func(c *Config, v string) error {
			c.ClusterIDDir = v
			return nil
		}}
}

// DataDirs returns the directories of log.dirs.
func (c *Config) DataDirs() (paths []string) {
	for _, path := range splitList(c.DataDir) {
		paths = append(paths, filepath.Clean(path))
	}
	return paths
}

func setDataDirs(c *Config, value string) error {
	c.DataDir = value
	paths := c.DataDirs()
	if len(paths) == 0 {
		return fmt.Errorf("%q names no directory", value)
	}
	for i, path := range paths {
		if slices.Contains(paths[:i], path) {
			return fmt.Errorf("%s is listed twice", path)
		}
	}
	return nil
}
