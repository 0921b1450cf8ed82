#!/usr/bin/env bash
# Starts a one-node Kubernetes cluster inside the test container: the control plane, a kubelet, containerd, kube-proxy,
# and CoreDNS with a TTL and a cache of 30 s. It imports the images in /opt/images, and offers /srv/N as volumes.
# It needs the output of keys.sh in /opt/keys. Programs in the container resolve the cluster's names. Resource limits
# and network policies are not enforced.
set -euo pipefail
await() {
	for _ in {1..200}; do
		"$@" &>/dev/null && return
		sleep 3
	done
	"$@"
}
spawn() { systemd-run -q -u "$1" -d -p Restart=always -p RestartSec=3 "$@"; }

mkdir -p /var/lib/kube /etc/cni/net.d ~/.kube
cd /var/lib/kube
node=10.87.0.1 config=~/.kube/config token=$(cat /proc/sys/kernel/random/uuid)
ip link add node type bridge
ip address add $node/24 dev node
ip link set node up
ip route add default dev node
iptables -P FORWARD ACCEPT
ln -sf null /dev/kmsg
printf 'nameserver %s\nsearch cluster.local\noptions ndots:5\n' $node >/etc/resolv.conf

echo "$token,admin,admin,system:masters" >tokens
cp /opt/keys/accounts.key .
cat >$config <<END
---
{apiVersion: v1, kind: Config, current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}],
 clusters: [{name: c, cluster: {server: "https://127.0.0.1:6443", insecure-skip-tls-verify: true}}],
 users: [{name: u, user: {token: "$token"}}]}
END
chmod 600 $config
spawn etcd --unsafe-no-fsync
spawn kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir . --advertise-address $node \
	--token-auth-file tokens --service-account-{key-file,signing-key-file}=accounts.key --service-account-issuer test \
	--service-cluster-ip-range 10.96.0.0/24 --feature-gates PodTopologyLabelsAdmission=true

echo '{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "isDefaultGateway": true,
	"hairpinMode": true, "ipam": {"type": "host-local", "subnet": "10.88.0.0/24"}}]}' >/etc/cni/net.d/pods.conflist
cat >/etc/containerd/config.toml <<END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:test"
disable_apparmor = true
disable_cgroup = true
restrict_oom_score_adj = true
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "/usr/lib/cni"
END
systemctl restart containerd
for image in /opt/images/*.tar; do ctr -n k8s.io images import "$image"; done
cat >kubelet.yaml <<END
---
{apiVersion: kubelet.config.k8s.io/v1beta1, kind: KubeletConfiguration, featureGates: {KubeletInUserNamespace: true},
 cgroupsPerQOS: false, enforceNodeAllocatable: [], failSwapOn: false, localStorageCapacityIsolation: false,
 evictionHard: {nodefs.available: 0%}, imageGCHighThresholdPercent: 100,
 clusterDNS: [$node], clusterDomain: cluster.local, resolvConf: "",
 authorization: {mode: AlwaysAllow}, authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}}
END
cat >Corefile <<END
.:53 {
  kubernetes cluster.local {
    kubeconfig $config c
    ttl 30
  }
  cache 30
}
svc:53 { # as an upstream name server would respond
  template ANY ANY {
    rcode NXDOMAIN
  }
}
END
await kubectl get --raw /readyz
spawn kube-controller-manager --kubeconfig $config --secure-port 0 --leader-elect=false
spawn kube-scheduler --kubeconfig $config --secure-port 0 --leader-elect=false
spawn kubelet --kubeconfig $config --config kubelet.yaml --node-ip $node \
	--node-labels topology.kubernetes.io/zone=zone-a
spawn kube-proxy --kubeconfig $config --conntrack-max-per-core 0 --conntrack-tcp-timeout-{established,close-wait}=0
spawn coredns
for i in {1..24}; do
	mkdir -p -m 700 /srv/$i/lost+found # Like a new file system, the volume belongs to root and is not empty.
	echo "---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: volume-$i}, spec: {capacity: {storage: 100Gi},
 accessModes: [ReadWriteOnce], local: {path: /srv/$i}, nodeAffinity: {required: {nodeSelectorTerms: [
 {matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}}}"
done | kubectl apply -f -
await kubectl wait --for condition=Ready node/container --timeout 3s
