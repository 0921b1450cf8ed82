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
