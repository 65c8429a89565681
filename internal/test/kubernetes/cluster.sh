#!/usr/bin/env bash
# Runs a Kubernetes cluster of three nodes on this machine, as root. It has network, mount and process namespaces
# of its own, so it cannot reach the host's network, and all its processes end with it. kube and kubectl must be
# on the PATH.
#     cluster.sh DIRECTORY IMAGES.tar
#     nsenter -t "$(cat DIRECTORY/pid)" -n kubectl --kubeconfig DIRECTORY/kubeconfig get nodes
# It reads commands from standard input, and prints "ok" before the first and after each. It ends with the input.
#     kill_node N, start_node N, fill_disks, free_disks
set -euo pipefail

if [ $$ != 1 ]; then
	cgroups() { find /sys/fs/cgroup -maxdepth 2 -name k8s.io; }
	[ -z "$(cgroups)" ] || { echo "this machine already runs Kubernetes containers" >&2; exit 1; }
	mkdir -p "$1"
	unshare --net --mount --uts --pid --fork --kill-child --mount-proc "$0" "$(realpath "$1")" "$(realpath "$2")" <&0 &
	echo $! >"$1/pid"
	trap 'kill -KILL $!; wait' INT TERM
	status=0
	wait $! || status=$?
	for cgroup in $(cgroups); do find "$cgroup" -depth -type d -delete; done
	exit $status
fi

dir=$1 images=$2
cd "$dir"
export KUBECONFIG=$dir/kubeconfig HOME=$dir
gateway=10.244.0.1 nodes=(0 1 2)

# start NAME COMMAND... starts a daemon.
start() {
	"${@:2}" >>"$1.log" 2>&1 </dev/null &
	echo $! >"$1.pid"
	disown
}

retry() {
	for _ in $(seq 300); do
		"$@" >retry.log 2>&1 && return
		sleep 1
	done
	echo "gave up on $*: $(cat retry.log)" >&2
	exit 1
}

prepare_host() {
	mount --make-rshared /
	mount -t tmpfs tmpfs /run
	mount -t tmpfs tmpfs /var/log
	mkdir -p var-lib && mount --bind var-lib /var/lib
	# The kubelet changes these kernel settings unless it reads these values. The host keeps its own.
	for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
		kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
		local fake=/run/${setting//\//-} real=/proc/sys/${setting%=*}
		echo "${setting#*=}" >"$fake"
		[ ! -e "$real" ] || mount --bind "$fake" "$real"
	done
	ip link set lo up
	ip link add cni0 address 02:00:00:00:00:01 type bridge
	ip addr add $gateway/16 dev cni0
	ip link set cni0 up
	ip route add default dev cni0
	echo 1 >/proc/sys/net/ipv4/ip_forward
	echo 1 >/proc/sys/net/bridge/bridge-nf-call-iptables # needs the module br_netfilter
	iptables -t mangle -N POLICY
	iptables -t mangle -A FORWARD -m conntrack --ctstate NEW -j POLICY
}

start_control_plane() {
	openssl genrsa -out accounts.key 2048 2>/dev/null
	local token
	token=$(openssl rand -hex 16)
	echo "$token,admin,admin,system:masters" >tokens.csv
	install -m 600 /dev/stdin kubeconfig <<END
apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: admin}}]
users: [{name: admin, user: {token: "$token"}}]
clusters: [{name: test, cluster: {server: "https://$gateway:6443", certificate-authority: "$dir/certs/apiserver.crt"}}]
END
	start etcd etcd --data-dir /run/etcd
	start apiserver kube apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $gateway --cert-dir certs \
		--token-auth-file tokens.csv --authorization-mode RBAC --service-cluster-ip-range 10.96.0.0/24 \
		--service-account-issuer https://kubernetes.default.svc --service-account-key-file accounts.key \
		--service-account-signing-key-file accounts.key --kubelet-preferred-address-types InternalIP
	retry kubectl get --raw /readyz
	start manager kube controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 \
		--service-account-private-key-file accounts.key --root-ca-file certs/apiserver.crt
	start scheduler kube scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0
	start proxy kube proxy --kubeconfig kubeconfig --hostname-override node-0 --conntrack-max-per-core 0 \
		--conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0 --oom-score-adj 0
	start addons kube addons kubeconfig $gateway /run/hosts
}

pod_subnet() { echo "10.244.$(($1 + 1))"; }

# create_cgroup N creates the root of a node's pods. Without one, the kubelet of 1.35 crashes after an init container.
create_cgroup() {
	local hierarchy parent
	for hierarchy in $(findmnt --list --noheadings --types cgroup,cgroup2 --output TARGET); do
		mkdir -p "$hierarchy/k8s.io/node-$1"
		[ -e "$hierarchy/cgroup.controllers" ] || continue # only cgroup v2 delegates its controllers
		for parent in "$hierarchy" "$hierarchy/k8s.io"; do
			sed -E 's/[^ ]+/+&/g' "$parent/cgroup.controllers" >"$parent/cgroup.subtree_control"
		done
	done
}

configure_node() {
	local node=$dir/node-$1
	create_cgroup "$1"
	ip addr add "10.244.0.1$1/32" dev cni0
	mkdir -p "$node/cni"
	cat >"$node/cni/pods.conflist" <<END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "cni0", "hairpinMode": true, "ipam": {
  "type": "host-local", "dataDir": "$node/ipam", "routes": [{"dst": "0.0.0.0/0", "gw": "$gateway"}],
  "ranges": [[{"subnet": "10.244.0.0/16", "gateway": "$gateway", "rangeStart": "$(pod_subnet "$1").2", "rangeEnd": "$(pod_subnet "$1").250"}]]}}]}
END
	cat >"$node/containerd.toml" <<END
version = 2
root = "$node/containerd"
state = "/run/node-$1"
disabled_plugins = ["io.containerd.internal.v1.opt"]
grpc.address = "/run/node-$1.sock"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "registry.example.com/shell:test"
disable_apparmor = true
restrict_oom_score_adj = true
cni = {bin_dir = "/usr/lib/cni", conf_dir = "$node/cni"}
END
	cat >"$node/kubelet.yaml" <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/node-$1.sock
port: $((10260 + $1))
healthzPort: 0
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
cgroupRoot: /k8s.io/node-$1
enforceNodeAllocatable: []
failSwapOn: false
failCgroupV1: false
oomScoreAdj: 0
localStorageCapacityIsolation: false
evictionHard: {memory.available: 100Mi}
imageGCHighThresholdPercent: 100
podLogsDir: $node/logs
resolvConf: ""
clusterDomain: cluster.local
clusterDNS: [$gateway]
END
}

node_ctr() { ctr --address "/run/node-$1.sock" --namespace k8s.io "${@:2}"; }

# drop_packets -I|-D N inserts or deletes the rules that cut a node's pods off.
drop_packets() {
	for end in -s -d; do iptables -t mangle "$1" FORWARD $end "$(pod_subnet "$2").0/24" -j DROP; done
}

start_node() {
	drop_packets -D "$1" 2>/dev/null || true
	start "containerd-$1" containerd --config "node-$1/containerd.toml"
	retry node_ctr "$1" version
	node_ctr "$1" images import "$images" >/dev/null
	start "kubelet-$1" kube kubelet --kubeconfig kubeconfig --config "node-$1/kubelet.yaml" --hostname-override "node-$1" \
		--node-ip "10.244.0.1$1" --node-labels "topology.kubernetes.io/zone=zone-$1" --root-dir "$dir/node-$1/kubelet" \
		--cert-dir "$dir/node-$1/certs" --housekeeping-interval 1m
}

# kill_node is a power failure: the other ends of the node's connections get no reset.
kill_node() {
	local containers
	containers=$(node_ctr "$1" tasks ls | awk '$3 == "RUNNING" { print $2 }')
	drop_packets -I "$1"
	kill -KILL "$(cat "kubelet-$1.pid")" "$(cat "containerd-$1.pid")" $containers
}

# print_volume CLASS NODE DIRECTORY prints a local volume, and gives it the lost+found of a new ext4 disk.
print_volume() {
	mkdir -m 700 "$3/lost+found"
	cat <<END
{"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "node-$2-${3##*/}"}, "spec": {"storageClassName": "$1",
  "capacity": {"storage": "1Ti"}, "accessModes": ["ReadWriteOnce"], "local": {"path": "$3"}, "nodeAffinity": {"required":
  {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["node-$2"]}]}]}}}}
END
}

# create_volumes creates local volumes: those of the default class have 512 MiB in memory, and those of the class
# "disk" are on this machine's disk. None is used twice, so each node needs enough for its share of all tests.
create_volumes() {
	local class='"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "kubernetes.io/no-provisioner",
		"volumeBindingMode": "WaitForFirstConsumer"'
	echo "{$class,"'"metadata": {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}}'
	echo "{$class,"'"metadata": {"name": "disk"}}'
	for n in "${nodes[@]}"; do
		for path in "$dir/node-$n"/disk-{1..48}; do
			mkdir "$path" && mount -t tmpfs -o size=512m,mode=755 tmpfs "$path"
			print_volume local "$n" "$path"
		done
		for path in "$dir/node-$n"/directory-{1..4}; do
			mkdir "$path"
			print_volume disk "$n" "$path"
		done
	done
}

# fill_disks shrinks every volume to its contents. It retries, because the contents may be growing.
shrink_disk() { mount -o "remount,size=$(($(df --output=used -k "$1" | tail -1) + 4))k" "$1"; }
fill_disks() { for disk in node-*/disk-*; do retry shrink_disk "$disk"; done; }
free_disks() { for disk in node-*/disk-*; do mount -o remount,size=512m "$disk"; done; }

prepare_host
start_control_plane
for n in "${nodes[@]}"; do
	configure_node "$n"
	start_node "$n"
done
create_volumes | kubectl create -f - >/dev/null
retry kubectl wait --for condition=Ready node/node-0 node/node-1 node/node-2 --timeout 1s
echo ok
while read -r command node; do
	"$command" "$node"
	echo ok
done
