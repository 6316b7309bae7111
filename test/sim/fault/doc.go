// Package fault runs controllers under a scheduler that decides the outcome of every external call. It is the fault
// injection harness of the property tests, and is independent of NATS and Garage.
//
// An Instance is one controller process. Each call to the API server or the managed service goes through Do, and blocks
// until the scheduler resumes it with a Fate. A test can inject:
//
//   - a crash before, after or during a call (CrashBefore, CrashAfter, CrashSending);
//   - a timeout for a call that took effect (LoseReply) or will take effect later (Delay);
//   - a rejection, such as a conflict or a server error (Refuse);
//   - a second leader, by interleaving two instances and stalling either for any length of time;
//   - a stale cache, with a chosen Lag.
//
// Everything runs in a testing/synctest bubble. Settle returns when all goroutines are blocked, so the scheduler's
// choices determine the run even if an instance makes concurrent calls. Time advances only when the scheduler lets it.
//
// The goroutines of a crashed instance exit at their current or next call. Requests already in flight may still arrive;
// see Scheduler.Late.
package fault
