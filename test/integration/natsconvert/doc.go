// Package natsconvert runs servers with the configuration of a Helm release beside servers with the one that the
// operator renders from its conversion, and compares what their clients can do.
package natsconvert
