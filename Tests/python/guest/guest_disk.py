"""The guest's disk: Debian 12 with systemd, containerd and a kubelet, and the packages under /root. All slow work happens on the host."""

import hashlib
import json
import shutil
import sys
import tempfile
from pathlib import Path

from kubernetes import program
from rig import ROOT

CACHE = ROOT / ".build/guest"
HOST, GUEST, PODS, SHELL_PORT, REGISTRY = "10.77.0.1", "10.77.0.2", "10.88.0.0/24", 2000, "registry.example.net"
SMALL_INITRD = """mkdir -p "$1/etc/initramfs-tools/conf.d" "$1/usr/share/initramfs-tools/modules.d"
printf 'MODULES=list\\nCOMPRESS=zstd\\nCOMPRESSLEVEL=1\\n' >"$1/etc/initramfs-tools/conf.d/small"
printf 'virtio_pci\\nvirtio_blk\\next4\\n' >"$1/usr/share/initramfs-tools/modules.d/guest" """
BOOTSTRAP = [
    "mmdebstrap", "--variant=apt", "--mode=root", "--dpkgopt=force-unsafe-io", f"--setup-hook={SMALL_INITRD}",
    "--include=linux-image-cloud-amd64,zstd,systemd-sysv,dbus,udev,containerd,crun,containernetworking-plugins,iptables,iproute2,"
    "e2fsprogs,adduser,libssl3,libcurl4,ca-certificates", "bookworm"]
UNUSED = ["apt-daily.timer", "apt-daily-upgrade.timer", "e2scrub_all.timer", "e2scrub_reap.service", "fstrim.timer", "dpkg-db-backup.timer",
          "getty.target", "serial-getty@ttyS0.service", "systemd-logind.service", "systemd-udev-trigger.service"]
FILES = {
    "hostname": "node1\n", "hosts": f"127.0.0.1 localhost\n{GUEST} node1\n", "resolv.conf": "", "machine-id": "1" * 32 + "\n",
    "modules-load.d/guest.conf": "overlay\nbridge\nvirtio_net\n", "sysctl.d/guest.conf": "net.ipv4.ip_forward=1\n",
    "systemd/system/link.service": f"""[Service]
        Type=oneshot
        RemainAfterExit=yes
        ExecStart=sh -c 'ip address add {GUEST}/24 dev eth0; ip link set eth0 up'""",
    # A shell without ssh, whose cipher is slow under emulation. Only the test's own network reaches it.
    "systemd/system/shell.socket": f"[Socket]\nListenStream={SHELL_PORT}\nAccept=yes\n",
    "systemd/system/shell@.service": "[Service]\nExecStart=sh\nStandardInput=socket\nWorkingDirectory=/root\n",
    "systemd/system/kubelet.service": f"""[Unit]
        Wants=containerd.service
        After=link.service containerd.service
        [Service]
        Environment=GOGC=400 GOMAXPROCS=1
        Restart=always
        ExecStart=/root/kubelet --config=/etc/kubelet.json --kubeconfig=/root/kubeconfig --node-ip={GUEST} --housekeeping-interval=55s
        [Install]
        WantedBy=multi-user.target""",
    "kubelet.json": json.dumps({
        "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "cgroupDriver": "cgroupfs", "clusterDNS": [HOST],
        "clusterDomain": "cluster.local", "staticPodPath": "/etc/kubernetes/manifests", "runtimeRequestTimeout": "10m",
        "tlsCertFile": "/etc/kubernetes/pki/etcd/server.crt", "tlsPrivateKeyFile": "/etc/kubernetes/pki/etcd/server.key",
        "localStorageCapacityIsolation": False, "makeIPTablesUtilChains": False, "evictionHard": {"memory.available": "10Mi"}}),
    "containerd/config.toml": f"""version = 2
        timeouts = {{"io.containerd.timeout.task.state" = "30s", "io.containerd.timeout.shim.cleanup" = "30s"}}
        [plugins."io.containerd.grpc.v1.cri"]
        sandbox_image = "{REGISTRY}/pause:1"
        disable_apparmor = true
        cni = {{bin_dir = "/usr/lib/cni", conf_dir = "/etc/cni/net.d"}}
        [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
        runtime_type = "io.containerd.runc.v2"
        options = {{BinaryName = "crun"}}""",
    "cni/net.d/10.conflist": json.dumps({"cniVersion": "0.4.0", "name": "pods", "plugins": [
        {"type": "bridge", "bridge": "cni0", "isDefaultGateway": True, "ipam": {"type": "host-local", "subnet": PODS}}]}),
}
KUBEADM = f"""
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {{advertiseAddress: {GUEST}}}
nodeRegistration: {{name: node1, criSocket: "unix:///run/containerd/containerd.sock"}}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
encryptionAlgorithm: ECDSA-P256
etcd: {{local: {{imageRepository: {REGISTRY}, imageTag: test, dataDir: /var/lib/static}}}}
kubernetesVersion: """


def debian(rig):
    """Kept between runs. It needs the network."""
    root = CACHE / hashlib.sha256(repr(BOOTSTRAP).encode()).hexdigest()[:12]
    if not root.exists():
        CACHE.mkdir(parents=True, exist_ok=True)
        draft = Path(tempfile.mkdtemp(dir=CACHE))
        draft.chmod(0o755)
        rig.run(*BOOTSTRAP, draft, status=0, timeout=1800)
        draft.rename(root)
    return root


def pause_image(rig):
    sys.path.append(str(ROOT / "packaging/tools"))
    import image
    source = "#include <signal.h>\n#include <unistd.h>\nint main(void) { signal(SIGTERM, _exit); for (;;) pause(); }"
    rig.run("cc", "-Os", "-s", "-static", "-xc", "-", "-o", "pause", input=source, status=0)
    layer = image.tar({"pause": (rig.directory / "pause").read_bytes()})
    (path := rig.directory / "pause.oci.tar").write_bytes(image.archive(layer, image.gzipped(layer), {"Entrypoint": ["/pause"]}, "1"))
    return path


def make(rig, base, packages):
    """Writes root.img, and leaves its files in `root`."""
    root = rig.directory / "root"
    rig.run("cp", "-a", base, root, status=0)
    for name, text in FILES.items():
        (path := root / "etc" / name).parent.mkdir(parents=True, exist_ok=True)
        path.unlink(missing_ok=True)
        path.write_text(text + "\n")
    units = root / "etc/systemd/system"
    (units / "multi-user.target.wants/containerd.service").unlink()
    for name in UNUSED:
        (units / name).symlink_to("/dev/null")
    for name in "link.service", "shell.socket":
        (units / "multi-user.target.wants" / name).symlink_to(f"../{name}")
    for path in program("kubelet"), *packages.glob("*.deb"):
        shutil.copy(path, root / "root")
    # This format has no compression to undo in the guest.
    for name, path in [("pause:1", pause_image(rig)), ("swiftwater:test", *packages.glob("swiftwater_*.oci.tar")),
                       ("etcd:test", *packages.glob("swiftwater-etcd_*.oci.tar"))]:
        rig.run("skopeo", "copy", f"oci-archive:{path}", f"docker-archive:{root}/root/{name.split(':')[0]}.tar:{REGISTRY}/{name}", status=0)
    (root / "kubeadm.yaml").write_text(KUBEADM + rig.run(program("kubeadm"), "version", "-o", "short", status=0).stdout)
    for phase in "certs etcd-ca", "certs etcd-server", "certs etcd-peer", "certs apiserver-etcd-client", "etcd local":
        rig.run(program("kubeadm"), "--rootfs", root, "init", "phase", *phase.split(), "--config=/kubeadm.yaml", status=0)
    (root / "etc/kubernetes/manifests/etcd.yaml").rename(root / "root/etcd.yaml")
    rig.run("mke2fs", "-q", "-t", "ext4", "-d", root, "root.img", "8G", status=0, timeout=600)
    return root
