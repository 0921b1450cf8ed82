// Package autocreated finds out whether an automatically created topic is empty, so that a recovery may take its name
// (docs/internals/design/recovery.md#what-a-recovery-carries). Undelete, restore and mirror all follow the same steps:
//
//	live --empty--> one metadata batch moves it to the trash --empty--> purged
//	  |             and gives its name to the recovered topic
//	  +--> it stays, and the recovery fails         +--written meanwhile--> it stays in the trash, and is reported
//
// The trash is the fence: a broker knows a topic's name in the trash only after its shards have stopped accepting
// writes for it. The second check is therefore final.
//
// The package sends no requests. core/controller replaces the topic.
package autocreated
