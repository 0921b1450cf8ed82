// Package timeline explains a simulated run: what each broker did with a partition, in order, beside the faults and
// the client requests.
//
// A Recorder observes a run through world.Hooks and does not affect it. Its Timeline renders as short text or as one
// self-contained HTML page. Both show the partition that the verdict names, or else the metadata log.
package timeline
