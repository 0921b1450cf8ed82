// Package groups runs consumer and share groups on three real brokers, while brokers and members are killed and
// restarted. The tests take minutes, and run only with HIGHWATER_NIGHTLY=1. HIGHWATER_GROUPS_DURATION replaces the
// default of ten minutes of kills.
package groups
