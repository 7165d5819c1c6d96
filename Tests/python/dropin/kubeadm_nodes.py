"""Control plane nodes that real kubeadm sets up. This module does the kubelet's part: it runs static pods and their probes."""

import base64
import http.client
import shutil
import ssl

import yaml

from etcd_rig import http_get, output
from expect import eventually
from isolated_hosts import Host
from kubernetes import API, program

ADMIN = "/etc/kubernetes/admin.conf"
PODS = "/api/v1/namespaces/kube-system/pods"
# What an operator copies from the first control plane node to the others.
SHARED = ["admin.conf", "pki/ca.*", "pki/sa.*", "pki/front-proxy-ca.*", "pki/etcd/ca.*"]


class Node(Host):
    def __init__(self, rig, number):
        super().__init__(rig, f"control-{number}.example.net", number)
        self.files = self.root / "etc/kubernetes"
        pki = self.files / "pki/etcd"
        self.ctl_flags = [f"--cacert={pki}/ca.crt", f"--cert={pki}/healthcheck-client.crt", f"--key={pki}/healthcheck-client.key"]
        pki.mkdir(parents=True)
        self.kubeadm = [*self.prefix, program("kubeadm"), f"--rootfs={self.root}"]
        self.registration = {"name": self.name, "criSocket": "unix:///no-runtime.sock"}

    def configure(self, **kinds):
        documents = [{"apiVersion": "kubeadm.k8s.io/v1beta4", "kind": kind, **fields} for kind, fields in kinds.items()]
        (self.root / "kubeadm.yaml").write_text(yaml.safe_dump_all(documents))

    def phases(self, command, *phases):
        for phase in phases:
            output(self.rig.run(*self.kubeadm, command, "phase", *phase.split(), "--config=/kubeadm.yaml"))

    def manifest(self, name):
        path = self.files / f"manifests/{name}.yaml"
        return yaml.safe_load(path.read_text()) if path.exists() else None

    def container(self, name):
        return self.manifest(name)["spec"]["containers"][0]

    def command(self):
        return ["env", f"PATH={self.rig.program(self.is_real).parent}", *self.container("etcd")["command"]]

    def probes(self):
        """Whether each probe of the etcd pod passes."""
        container = self.container("etcd")
        ports = {port["name"]: port["containerPort"] for port in container.get("ports", [])}
        requests = {kind: container[f"{kind}Probe"]["httpGet"] for kind in ("startup", "liveness", "readiness")}
        with self.network():
            return {kind: http_get(f"http://{get['host']}:{ports.get(get['port'], get['port'])}{get['path']}")[0] == 200
                    for kind, get in requests.items()}


class CertificateAPI(API):
    def __init__(self, address, context):
        self.connection = http.client.HTTPSConnection(address, 6443, context=context, timeout=30)


class KubeadmCluster:
    """The first node runs kube-apiserver. Call the methods inside `first.network()`."""

    def __init__(self, rig):
        self.rig, self.first = rig, Node(rig, 1)
        self.nodes = [self.first]
        self.first.connect(self.first)

    def init(self, real=False):
        node = self.first
        # kubeadm chooses etcd's flags by the image's tag.
        image = {"imageTag": output(self.rig.run(self.rig.program(real), "--version")).split()[2]} if real else {}
        node.configure(
            InitConfiguration={"localAPIEndpoint": {"advertiseAddress": node.address}, "nodeRegistration": node.registration},
            ClusterConfiguration={"kubernetesVersion": output(self.rig.run(*node.kubeadm, "version", "--output=short")).strip(),
                                  "controlPlaneEndpoint": node.address, "etcd": {"local": image}, "proxy": {"disabled": True}})
        node.phases("init", "certs all", "kubeconfig admin", "kubeconfig super-admin", "etcd local", "control-plane apiserver")
        pki = node.files / "pki"
        self.context = ssl.create_default_context(cafile=pki / "ca.crt")
        user = yaml.safe_load((node.files / "super-admin.conf").read_text())["users"][0]["user"]
        (pki / "admin.pem").write_bytes(base64.b64decode(user["client-certificate-data"]) + base64.b64decode(user["client-key-data"]))
        self.context.load_cert_chain(pki / "admin.pem")
        node.start(real)
        self.start_api()
        node.phases("init", "upload-config all", "bootstrap-token")
        self.register(node)

    def start_api(self):
        name, *flags = self.first.container("kube-apiserver")["command"]
        self.api_process = self.rig.spawn(name, *self.first.prefix, program(name), *flags)
        eventually(lambda: http_get(f"https://{self.first.address}:6443/readyz", self.context)[0] == 200, "kube-apiserver is ready", 120)

    def kill_api(self):
        self.api_process.kill()

    def api(self):
        return CertificateAPI(self.first.address, self.context)

    def register(self, node):
        """Creates the node's object and its mirror pods, from which kubeadm learns the endpoints."""
        api = self.api()
        annotations = {"kubeadm.alpha.kubernetes.io/cri-socket": node.registration["criSocket"]}
        api("POST", "/api/v1/nodes", {"metadata": {"name": node.name, "annotations": annotations}})
        for name in ("etcd", "kube-apiserver"):
            pod = node.manifest(name)
            pod["metadata"]["name"] = f"{name}-{node.name}"
            pod["metadata"]["annotations"]["kubernetes.io/config.mirror"] = name
            pod["spec"]["nodeName"] = node.name
            api("POST", PODS, pod)

    def join(self, real=False):
        """kubeadm adds a learner, writes its manifest, waits for it to start, and promotes it."""
        node = Node(self.rig, len(self.nodes) + 1)
        node.connect(self.first)
        for pattern in SHARED:
            for path in self.first.files.glob(pattern):
                shutil.copy(path, node.files / path.relative_to(self.first.files))
        node.configure(JoinConfiguration={
            "controlPlane": {"localAPIEndpoint": {"advertiseAddress": node.address}}, "nodeRegistration": node.registration,
            "discovery": {"file": {"kubeConfigPath": ADMIN}}})
        node.phases("join", "control-plane-prepare certs", "control-plane-prepare control-plane")
        joining = self.rig.spawn("kubeadm", *node.kubeadm, "join", "phase", "etcd-join", "--config=/kubeadm.yaml", "--v=5")
        eventually(lambda: node.manifest("etcd"), "kubeadm adds a learner")
        (learner,) = [member for member in self.members() if member.get("isLearner")]
        assert learner["peerURLs"] == [node.peer_url] and "name" not in learner
        node.start(real, wait=False)
        assert joining.wait_for_exit(90) == 0
        self.register(node)
        self.nodes.append(node)
        return node

    def reset(self, node):
        """kubeadm removes the member and deletes its data. It only warns if that fails."""
        # kubeadm reads the node's name from the kubelet's certificate.
        kubeconfig = self.rig.run(
            *self.first.kubeadm, "kubeconfig", "user", f"--client-name=system:node:{node.name}", "--config=/kubeadm.yaml")
        (node.files / "kubelet.conf").write_text(output(kubeconfig))
        assert self.rig.spawn("kubeadm", *node.kubeadm, "reset", "phase", "remove-etcd-member", "--v=5").wait_for_exit(90) == 0
        self.api()("DELETE", f"{PODS}/etcd-{node.name}?gracePeriodSeconds=0")
        self.nodes.remove(node)

    def members(self):
        return sorted(self.first.json("member", "list")["members"], key=lambda member: member["peerURLs"])
