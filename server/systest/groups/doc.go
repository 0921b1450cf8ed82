// Package groups runs consumer and share groups on three real brokers, while brokers and members are killed and
// restarted. The tests take minutes, and run only at the nightly size. The flag -duration replaces the default of
// ten minutes of kills.
package groups
