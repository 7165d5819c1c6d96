"""A machine in qemu, and a Kubernetes whose only node it is. Make both in a private network: the guest's only link leads there."""

import json
import shlex
import socket

from application_jobs import PATH
from expect import eventually
from guest_disk import GUEST, HOST, PODS, REGISTRY, SHELL_PORT
from kubernetes import ControlPlane, program
from rig import Process

# Emulation is up to fifty times slower.
PATIENCE = 900
VOLUMES = "bcdef"


def at_length(condition, what, **options):
    return eventually(condition, what, seconds=PATIENCE, pause=2, **options)


class Guest(Process):
    def __init__(self, rig, root):
        rig.run("ip", "-batch", "-", status=0,
                input=f"tuntap add tap0 mode tap\naddress add {HOST}/24 dev tap0\nlink set tap0 up\nroute add {PODS} via {GUEST}\n")
        for name in VOLUMES:
            rig.run("mke2fs", "-q", "-t", "ext4", f"{name}.img", "2G", status=0)
        self.root = root
        # With icount, the guest's clock follows its instructions, so default timeouts hold however busy the host is.
        super().__init__(
            rig, "console", "qemu-system-x86_64", "-accel", "tcg,tb-size=1024", "-icount", "shift=0", "-smp", 1, "-m", 3072, "-nodefaults",
            "-display", "none", "-serial", "stdio", "-kernel", *root.glob("boot/vmlinuz-*"), "-initrd", *root.glob("boot/initrd.img-*"),
            "-append", "root=/dev/vda rw console=ttyS0 quiet net.ifnames=0 mitigations=off nowatchdog no_timer_check tsc=reliable "
                       "cryptomgr.notests norandmaps init_on_alloc=0",
            *(word for name in ["root", *VOLUMES] for word in ("-drive", f"file={name}.img,format=raw,if=virtio,cache=unsafe")),
            "-netdev", "tap,id=n,ifname=tap0,script=no,downscript=no", "-device", "virtio-net-pci,netdev=n,romfile=",
            "-device", "virtio-rng-pci")

    def start(self):
        super().start()
        at_length(lambda: self.assert_running() or self.shell("echo up"), "the guest boots", ignoring=OSError)
        return self

    def shell(self, script):
        """Returns its output. Every command must succeed."""
        with socket.create_connection((GUEST, SHELL_PORT), timeout=10) as link:
            link.settimeout(PATIENCE)
            link.sendall(f'sh -ec {shlex.quote(script)} </dev/null; echo "status $?"; exit\n'.encode())
            output, _, status = link.makefile(errors="replace").read().rpartition("status ")
        assert status == "0\n", f"{script} exited with {status}{output}"
        return output.strip()


class Node:
    """The control plane runs on the host, and only the kubelet and containerd in the guest."""

    def __init__(self, guest, store, chart):
        self.guest, self.store, self.chart = guest, store, chart
        self.plane = ControlPlane(store, ["--bind-address=0.0.0.0", f"--advertise-address={HOST}"],
                                  ["--node-monitor-grace-period=1h", "--flex-volume-plugin-dir=flex"])
        store.spawn("kube-scheduler", program("kube-scheduler"), "--kubeconfig=kubeconfig", "--leader-elect=false", "--secure-port=0")
        (store.directory / "Corefile").write_text(". {\nkubernetes cluster.local {\nkubeconfig kubeconfig c\n}\n}\n")
        store.spawn("coredns", "coredns", env={"PATH": PATH})
        settings = (store.directory / "kubeconfig").read_text().replace("127.0.0.1", HOST)
        guest.shell(f"""echo '{settings}' >kubeconfig; systemctl start containerd
                        for image in *.tar; do ctr -n k8s.io images import $image; done; systemctl enable --now kubelet; sync""")
        here = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["node1"]}]}
        for name in VOLUMES:
            self.plane.api()("POST", "/api/v1/persistentvolumes", {"metadata": {"name": name}, "spec": {
                "capacity": {"storage": "8Gi"}, "accessModes": ["ReadWriteOnce"], "local": {"path": f"/dev/vd{name}", "fsType": "ext4"},
                "nodeAffinity": {"required": {"nodeSelectorTerms": [here]}}}})

    def api(self, method, path, body=None, namespace="default"):
        return self.plane.api()(method, f"/api/v1/namespaces/{namespace}/{path}", body)

    def helm(self, *words, **options):
        self.store.run(program("helm"), "--kubeconfig=kubeconfig", *words, f"--timeout={PATIENCE}s", env={"HOME": self.store.directory},
                       status=0, timeout=2 * PATIENCE, **options)

    def install(self, name, **values):
        values |= {"image": {"registry": REGISTRY, "tag": "test"}, "fullnameOverride": name,
                   "resources": {"limits": {"memory": "256Mi"}, "requests": {"memory": "64Mi"}}}
        self.helm("install", name, self.chart, "--values=-", input=json.dumps(values))

    def ready(self, name, after=None, namespace="default"):
        """Waits for the pod. With `after`, an earlier state of it, waits for another container."""
        def find():
            for pod in self.api("GET", "pods", namespace=namespace)["items"]:
                if pod["metadata"]["name"] == name and container(pod).get("ready"):
                    return (not after or container(pod)["containerID"] != container(after)["containerID"]) and pod
        return at_length(find, f"{name} is ready")


def container(pod):
    return pod["status"].get("containerStatuses", [{}])[0]


def endpoint(pod):
    return f"{pod['status']['podIP']}:2379"
