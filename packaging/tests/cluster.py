"""Kubernetes with one node, in the namespaces of `isolate`: the control plane, containerd, kubelet, proxy and DNS."""

import json
import os
import secrets
import ssl
import urllib.request
from collections.abc import Sequence
from ipaddress import ip_network
from pathlib import Path
from typing import Any

from certificates import create_certificates
from conftest import WORK
from containers import Daemons, build, run, wait_until

NODE = "node"
API_HOST = "kubernetes.default.svc"
SOCKET = "/run/containerd/containerd.sock"
# The networks of pods and of services, by the version of IP.
NETWORKS = {4: ("10.244.0.0/24", "10.96.0.0/24"), 6: ("fd00:244::/64", "fd00:96::/112")}

Manifest = dict[str, Any]


class Cluster(Daemons):
    def __init__(self, directory: Path, ip_version: int) -> None:
        super().__init__(create_certificates(directory, [API_HOST, "localhost"]))
        self.pods, self.services = map(ip_network, NETWORKS[ip_version])
        self.address = self.pods[1]
        self.bridge = f"pods{ip_version}"
        self.tls = ssl.create_default_context(cafile=directory / "ca.crt")
        self.token = secrets.token_hex()

    def set_up(self, images: Sequence[str]) -> None:
        """Starts all parts, and copies images from Docker."""
        run("ip", "link", "add", self.bridge, "up", "type", "bridge")
        run("ip", "address", "add", f"{self.address}/{self.pods.prefixlen}", "dev", self.bridge, "nodad")
        run("ip", "route", "add", str(self.services), "dev", self.bridge)
        self._start_control_plane()
        self._start_containerd(images)
        self._start_node()

    def call(self, method: str, path: str, body: Manifest | None = None) -> Manifest:
        """Calls the API below /api/v1, which is much faster than to start kubectl."""
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(f"https://localhost:6443/api/v1/{path}", data, headers, method=method)
        with urllib.request.urlopen(request, context=self.tls, timeout=60) as response:
            return json.load(response)

    def _write(self, name: str, content: Manifest) -> Path:
        (self.directory / name).touch(0o600)
        (self.directory / name).write_text(json.dumps(content))
        return self.directory / name

    def _start_control_plane(self) -> None:
        (self.directory / "tokens").write_text(f"{self.token},admin,admin,system:masters\n")
        cluster = {"server": "https://localhost:6443", "certificate-authority": "ca.crt"}
        config = {
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "current-context": "test",
        }
        os.environ.update(KUBECONFIG=str(self._write("config", config)), HOME=str(self.directory))
        self.start("etcd", "--unsafe-no-fsync")
        self.start(
            "kube-apiserver",
            "--etcd-servers=http://127.0.0.1:2379",
            f"--advertise-address={self.address}",
            "--tls-cert-file=tls.crt",
            "--tls-private-key-file=tls.key",
            "--token-auth-file=tokens",
            "--authorization-mode=RBAC",
            "--kubelet-preferred-address-types=InternalIP",
            f"--service-account-issuer=https://{API_HOST}.cluster.local",
            "--service-account-key-file=tls.crt",
            "--service-account-signing-key-file=tls.key",
            f"--service-cluster-ip-range={self.services}",
        )
        wait_until(lambda: self.call("GET", "namespaces/default/services/kubernetes"))
        options = ["--kubeconfig=config", "--leader-elect=false", "--secure-port=0"]
        self.start("kube-controller-manager", "--root-ca-file=ca.crt", "--flex-volume-plugin-dir=plugins", *options)
        self.start("kube-scheduler", *options)

    def _start_containerd(self, images: Sequence[str]) -> None:
        route = {"dst": f"{self.pods.supernet(new_prefix=0)}"}
        addresses = {"type": "host-local", "ranges": [[{"subnet": str(self.pods)}]], "routes": [route]}
        plugin = {"type": "bridge", "bridge": self.bridge, "isGateway": True, "hairpinMode": True, "ipam": addresses}
        self._write("pods.conflist", {"cniVersion": "0.4.0", "name": self.bridge, "plugins": [plugin]})
        (self.directory / "containerd.toml").write_text(f"""
            version = 2
            root = "{self.directory}/containerd"
            disabled_plugins = ["io.containerd.internal.v1.opt"]
            [plugins."io.containerd.grpc.v1.cri"]
            sandbox_image = "pause:1"
            restrict_oom_score_adj = true
            disable_apparmor = true
            cni = {{bin_dir = "{WORK}/engine/usr/lib/cni", conf_dir = "{self.directory}"}}
        """)
        self.start("containerd", "--config=containerd.toml")
        build("pause:1", 'FROM debian:12-slim\nENTRYPOINT ["sleep", "infinity"]', WORK / "program")
        archive = self.directory / "images.tar"
        run("docker", "save", f"--output={archive}", "pause:1", *images)
        run("ctr", f"--address={SOCKET}", "--namespace=k8s.io", "images", "import", archive)
        archive.unlink()

    def _start_node(self) -> None:
        # To lower this score takes a capability that containers often lack.
        oom_score = int(Path("/proc/self/oom_score_adj").read_text())
        kubelet = {
            "apiVersion": "kubelet.config.k8s.io/v1beta1",
            "kind": "KubeletConfiguration",
            "containerRuntimeEndpoint": f"unix://{SOCKET}",
            "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
            "authorization": {"mode": "AlwaysAllow"},
            "clusterDNS": [str(self.address)],
            "clusterDomain": "cluster.local",
            "resolvConf": "",
            "protectKernelDefaults": True,
            "oomScoreAdj": oom_score,
            "failSwapOn": False,
            "failCgroupV1": False,
            "volumePluginDir": str(self.directory / "plugins"),
            # The disk is that of the machine, and images cannot be pulled again.
            "evictionHard": {"memory.available": "1Mi"},
            "imageGCHighThresholdPercent": 100,
        }
        node = ["--kubeconfig=config", f"--hostname-override={NODE}"]
        config = self._write("kubelet.yaml", kubelet)
        self.start("kubelet", f"--config={config}", f"--node-ip={self.address}", *node)
        wait_until(lambda: not self.call("GET", f"nodes/{NODE}")["spec"].get("taints"))
        proxy = ["--conntrack-max-per-core=0", f"--oom-score-adj={oom_score}", f"--cluster-cidr={self.pods}"]
        self.start("kube-proxy", *proxy, *node)
        (self.directory / "Corefile").write_text(". {\nkubernetes cluster.local {\nkubeconfig config\n}\n}\n")
        self.start("coredns")
