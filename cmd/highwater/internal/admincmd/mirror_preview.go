package admincmd

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/server/admin/mirrors"
)

// previewPromotion is the dry run of `mirror promote`.
func (o *mirrorOptions) previewPromotion(cmd *cobra.Command, c mirrors.Client, name, topic string, force bool) error {
	s, err := c.Describe(cmd.Context(), name)
	if err != nil {
		return err
	}
	s.Partitions = slices.DeleteFunc(s.Partitions, func(p mirrors.Partition) bool {
		return topic != "" && p.Topic != topic
	})
	for _, op := range promotionRequests(s, topic, force) {
		if err := c.Do(cmd.Context(), name, op); err != nil {
			return err
		}
	}
	if err := s.CheckHasTopics(); err != nil && !force {
		return err
	}
	lag, unknown := int64(0), 0
	for _, p := range s.Partitions {
		if p.State == mirror.Stopped && !force {
			return fmt.Errorf("mirror %q would not be promoted without --force, because %s-%d has stopped\n"+
				"Find the reason with: highwater mirror status %[1]s", name, p.Topic, p.Partition)
		}
		if p.Records == nil {
			unknown++
		} else {
			lag += *p.Records
		}
	}
	outcome := "wait for"
	if force {
		outcome = "lose"
	}
	return o.Print(cmd.OutOrStdout(), s, func(w io.Writer) {
		printMirrorPartitions(w, s)
		printMirrorOmissions(w, s)
		cli.Linef(w, "would promote %d partition(s), and %s the %d offset(s) that they are known to lack",
			len(s.Partitions), outcome, lag)
		if unknown > 0 {
			cli.Linef(w, "warning: the lag of %d partition(s) is unknown", unknown)
		}
	})
}

// promotionRequests returns the requests of a promotion, with ValidateOnly.
func promotionRequests(s *mirrors.Status, topic string, force bool) []event.Operation {
	promote := &event.PromoteMirror{Mirror: s.Name, Force: force, ValidateOnly: true}
	switch {
	case topic != "":
		return []event.Operation{&event.PromoteTopic{Mirror: s.Name, Topic: topic, ValidateOnly: true}}
	case force && s.State != metadata.MirrorPromoted:
		pause := &event.AlterMirror{Mirror: s.Name, State: metadata.MirrorPaused, ValidateOnly: true}
		return []event.Operation{pause, promote}
	}
	return []event.Operation{promote}
}

// previewDeletion is the dry run of `mirror delete`.
func (o *mirrorOptions) previewDeletion(cmd *cobra.Command, c mirrors.Client, name string) error {
	s, err := c.Describe(cmd.Context(), name)
	if errors.Is(err, kerr.GroupAuthorizationFailed) { // A deletion needs no access to the checkpoints.
		s, err = c.Definition(cmd.Context(), name)
	}
	if err != nil {
		return err
	}
	if err := c.Do(cmd.Context(), name, &event.DeleteMirror{Mirror: name, ValidateOnly: true}); err != nil {
		return err
	}
	return o.Print(cmd.OutOrStdout(), s, func(w io.Writer) {
		cli.Linef(w, "would delete mirror %s of %s, and keep the %d partition(s) that it has copied", name, s.Source,
			len(s.Partitions))
	})
}
