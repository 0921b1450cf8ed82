package admincmd

import "github.com/spf13/cobra"

// Commands returns the administrative commands, which the caller adds to the root command.
func Commands() []*cobra.Command {
	return []*cobra.Command{
		newACL(), newBackup(), newCluster(), newDLQ(), newGroup(), newMirror(), newQuota(),
		newSchema(), newTier(), newTopic(), newTxn(), newUser(),
	}
}
