// Package resourcekinds tests what every kind of the resource loop has in common, with real controllers and servers.
package resourcekinds
