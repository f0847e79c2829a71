// Package model has the vocabulary that the rules, the agent's loop and the adapters share. It
// decides nothing, and performs no I/O.
//
// One call of policy.Next has these inputs and results:
//
//   - [Config] has the settings that the rules need.
//   - [View] has all observations. Each one is a [Fact], with its time and its error.
//   - [State] is what the rules remember between two calls. It is lost when the agent restarts.
//   - [Record] is the part of the view that the agent has saved to disk. Only the action
//     [WriteRecord] changes it.
//   - [Decision] has at most one [Action], the tasks that must keep running (see [Task]), and a
//     [Verdict] with a [Reason] for each [Concern].
//
// The clocks of two machines are never compared. Every time in a View is from this machine's clock,
// except the deadlines that AWS sets.
package model
