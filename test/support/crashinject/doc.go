// Package crashinject simulates a crash of a real controller before, during or after each of its outgoing calls. All
// later calls of that controller fail, and a new controller resumes the work. It can also drop responses without a
// crash. The package is independent of NATS and Garage.
package crashinject
