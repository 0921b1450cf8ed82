// Package mutation measures the simulator: it plants a bug in the broker and counts the seeds until a judge notices.
//
//	seeds --> sweep with the bug --first that a black-box judge fails--> the same plan without it --sound--> killed
//	                                                                                             \--fails--> unsound: a finding
//
// Only judges that see what clients see count, or the moment of an acknowledgement: laws inside the core notice many bugs before
// any client could, and are told beside. What fails without the bug too is no kill but a bug that nobody planted.
//
// The budget of a hunt is seeds, not time, and seeds are taken in their order: one tree has one result, on any machine.
//
// The package plants nothing by itself: only builds with the tag canary can, and give it the way (Config.Plant).
package mutation
