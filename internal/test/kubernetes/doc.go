// Package kubernetes tests the Helm chart and deploy/kubernetes.yaml on a real cluster of three nodes, with
// the commands of docs/kubernetes.md. `make test-kubernetes` runs it.
//
// It is a module of its own, because it builds Kubernetes from source. So it needs no image registry.
//
// The cluster enforces the Pod Security Standard "restricted". The test needs root, Docker, the kernel
// module br_netfilter and "make deps KUBERNETES=1", but no registry. Its first run builds Kubernetes 1.35,
// which takes ten minutes of CPU time. That is the last release that supports containerd 1, which Debian 12 has.
// ARGS='-run Manifest' selects tests.
//
// The cluster has its own network, and ends with the test. Most volumes are in memory, so fsyncs are free. A
// small program stands in for CoreDNS, and keeps every changed name stale for 30 s; it also enforces
// network policies. There is no Prometheus Operator, so the monitoring objects are only rendered.
//
// A pod writes and reads through the Service and through Sentinel. After each step, it must find every
// acknowledged write, and its longest gap must be at most 5 s, or 10 s for the dead node.
//
// "make lint" lints the chart and checks what it renders. Its first run builds Helm, which takes two
// minutes of CPU time.
package kubernetes
