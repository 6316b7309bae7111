// Package garagemodel runs the real Garage controller in virtual time, against the API server of package apimodel and
// the Garage cluster of package garagefake. Random histories create, scale up, expand and reconfigure a cluster, while
// package fault injects crashes, lost and late replies, stale caches and second leaders. A Checker verifies the
// controller's actions against the true state.
//
// The StatefulSet controller, the kubelets and the storage advance through transitions that the test schedules. They
// never fail, so an unavailable Pod is always the controller's doing.
//
// The model omits drains (see package garagemodel), cluster deletion, image changes, lost PVCs and changing Pod IPs.
package garagemodel
