"""What surrounds an archive on a cloud machine: the instance metadata service, and a proxy."""

import contextlib
import http.server
import json
import re
import select
import socket
import socketserver
import threading
import time
from datetime import datetime, timezone

from expect import eventually
from rig import Process, free_ports, is_free

ROLES = "/latest/meta-data/iam/security-credentials/"


class Served(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self, rig, handler):
        super().__init__(("127.0.0.1", free_ports(1)[0]), handler)
        self.url, self.connections = f"http://127.0.0.1:{self.server_address[1]}", 0
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()
        rig.callback(self.server_close)
        rig.callback(self.shutdown)

    def verify_request(self, *_):
        self.connections += 1
        return True


class RoleRequest(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def do_GET(self):
        self.server.requests.append((self.command, self.path))
        time.sleep(self.server.delay)
        if self.server.drops_tokens:
            self.rfile.read()
            return
        status, body = self.server.answers.get(self.path) or self.server.answer(self)
        self.wfile.write(f"HTTP/1.0 {status} -\r\n\r\n{body}".encode())

    do_PUT = do_GET


class RoleService(Served):
    """IMDSv2. Like the real one, it repeats its credentials until the last quarter of their life."""

    ROLE = "archive+writer@prod"

    def __init__(self, rig):
        super().__init__(rig, RoleRequest)
        self.requests, self.issued, self.seconds, self.delay, self.drops_tokens = [], [], 3600, 0, False
        # By path, in place of the proper ones.
        self.answers = {}
        self.mint = lambda: {"AccessKeyId": "id", "SecretAccessKey": "secret", "Token": f"session/{len(self.issued)}"}
        self.lock = threading.Lock()

    def answer(self, request):
        if (request.command, request.path) == ("PUT", "/latest/api/token"):
            return (200, "the-token==") if request.headers["X-aws-ec2-metadata-token-ttl-seconds"] else (400, "")
        if request.headers["X-aws-ec2-metadata-token"] != "the-token==":
            return 401, ""
        if request.path == ROLES:
            return 200, self.ROLE
        return (200, self.document(*self.current())) if request.path == ROLES + self.ROLE else (404, "")

    def current(self):
        with self.lock:
            if not self.issued or self.issued[-1][1] - time.time() < self.seconds / 4:
                self.issued.append((self.mint(), int(time.time()) + self.seconds))
            return self.issued[-1]

    @staticmethod
    def document(credentials, expiry):
        text = datetime.fromtimestamp(expiry, timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")
        return json.dumps({"Code": "Success", **credentials, "Expiration": text})

    @property
    def fetches(self):
        return self.requests.count(("PUT", "/latest/api/token"))


class Tinyproxy(Process):
    """It opens tunnels only to these ports, and only for its user."""

    PASSWORD = "proxy-s3cret"

    def __init__(self, rig, *ports):
        super().__init__(rig, "tinyproxy", "tinyproxy", "-d", "-c", "tinyproxy.conf")
        (self.port,) = free_ports(1)
        self.url, self.password_file = f"http://archivist@127.0.0.1:{self.port}", rig.directory / "proxy-password"
        self.flags = ["--archive-proxy", self.url, "--archive-proxy-password-file", self.password_file]
        self.password_file.write_text(f"{self.PASSWORD}\n")
        settings = [f"Port {self.port}", "Listen 127.0.0.1", "LogLevel Info", f"BasicAuth archivist {self.PASSWORD}"]
        (rig.directory / "tinyproxy.conf").write_text("\n".join([*settings, *(f"ConnectPort {port}" for port in ports), ""]))
        self.start()

    def start(self):
        super().start()
        eventually(lambda: self.assert_running() or "Accepting connections" in self.log() and not is_free(self.port), "the proxy listens")

    def targets(self):
        """Of all requests since its start."""
        return set(re.findall(r"Request \(file descriptor \d+\): (\S+ \S+)", self.log()))


class Relayed(socketserver.BaseRequestHandler):
    def handle(self):
        self.server.streams.append(sent := bytearray())
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.server.target)) as target:
            while data := (source := select.select([self.request, target], [], [])[0][0]).recv(1 << 16):
                if source is self.request:
                    sent += data
                (self.request if source is target else target).sendall(data)


class Recorder(Served):
    """Passes connections on to a port, and keeps what their clients send."""

    def __init__(self, rig, target):
        super().__init__(rig, Relayed)
        self.target, self.streams = target, []

    def requests(self):
        """Each one's method, target and headers."""
        pattern = re.compile(rb"(GET|PUT|POST|DELETE) (/bucket\S*) HTTP/1.1\r\n(.*?)\r\n\r\n", re.S)
        return [(method.decode(), path.decode(), dict(line.split(": ", 1) for line in head.decode().split("\r\n")))
                for stream in list(self.streams) for method, path, head in pattern.findall(bytes(stream))]
