package server

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"log/slog"
	"time"

	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/blocking"
	"github.com/highwater-log/highwater/server/buildinfo"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/diagnostics/doctor"
	"github.com/highwater-log/highwater/server/node"
)

// logOptions returns the options of a node that logs where c says.
func logOptions(c *Config, settings *config.Config) node.Options {
	if c.LogOutput == nil {
		return node.Options{Log: cmp.Or(c.Logger, slog.Default())}
	}
	out, ok := c.LogOutput.(*blocking.Writer) // A second wrapper would not notice that the output is blocked.
	if !ok {
		out = blocking.NewWriter(c.LogOutput)
	}
	out.SetNotice(droppedLinesNotice(settings))
	level := new(slog.LevelVar)
	return node.Options{Log: newLogger(out, settings, level), Level: level, LogOutput: out}
}

// newLogger returns a logger with the configured level and format.
func newLogger(w io.Writer, c *config.Config, level *slog.LevelVar) *slog.Logger {
	_ = level.UnmarshalText([]byte(c.Value(metadata.LoggingLevel))) // validated by package config
	options := &slog.HandlerOptions{Level: level}
	if c.LoggingFormat == "json" {
		return slog.New(slog.NewJSONHandler(w, options))
	}
	return slog.New(slog.NewTextHandler(w, options))
}

// droppedLinesNotice returns a function that formats the log line that replaces dropped ones.
func droppedLinesNotice(c *config.Config) func(dropped int) []byte {
	var line bytes.Buffer
	log := newLogger(&line, c, new(slog.LevelVar))
	return func(dropped int) []byte {
		line.Reset()
		log.Error("log lines were dropped, because the output was blocked", "lines", dropped)
		return line.Bytes()
	}
}

// logWarnings logs the settings that have no effect or are risky.
func logWarnings(log *slog.Logger, c *config.Config) {
	for _, w := range c.Warnings {
		log.Warn("configuration: " + w.String())
	}
	if len(c.IgnoredEnv) > 0 {
		log.Warn("ignoring environment variables that are not settings: see 'highwater config explain'",
			"names", c.IgnoredEnv)
	}
}

// logStartup logs the build, the broker's identity and the keys that were set explicitly.
func logStartup(log *slog.Logger, c *config.Config, http string) {
	b := buildinfo.Read()
	log.Info("starting", "version", b.Version, "revision", b.Revision, "go", b.Go, "platform", b.Platform, "node",
		c.NodeID,
		"data", c.DataDir, "http", http, "set", c.Set)
}

// logFileSystems logs the verdict of `highwater doctor` on the file system of each data directory.
func logFileSystems(ctx context.Context, log *slog.Logger, c *config.Config) {
	for _, r := range doctor.FileSystems(ctx, c, time.Minute) {
		if r.Verdict == doctor.OK {
			log.Info("file system: "+r.Detail, "data", r.Subject, "verdict", r.Verdict)
		} else {
			log.Warn("file system: "+r.Detail, "data", r.Subject, "verdict", r.Verdict, "remedy", r.Remedy)
		}
	}
}
