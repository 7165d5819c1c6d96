"""HTTP/1.1 on bare sockets, for what no client library would do."""

import http.client
import json
import socket
import time

from expect import eventually


def connect(member, receive_buffer=None, source=None):
    host, port = member.address.rsplit(":", 1)
    connection = socket.socket()
    if receive_buffer:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
    if source:
        connection.bind((source, 0))
    connection.settimeout(60)
    connection.connect((host, int(port)))
    return connection


def request(method, path, body=b"", *headers, length=None):
    lines = [f"{method} {path} HTTP/1.1", "Host: localhost", f"Content-Length: {len(body) if length is None else length}", *headers]
    return "\r\n".join(lines).encode() + b"\r\n\r\n" + body


def has_ended(connection):
    """Whether the member has hung up; what it said before is passed over."""
    connection.settimeout(0.001)
    try:
        while connection.recv(1 << 16):
            pass
        return True
    except TimeoutError:
        return False
    except OSError:
        return True


def metric(member, name):
    line = next(line for line in member.get("/metrics").text.splitlines() if line.startswith(name + " "))
    return float(line.rsplit(" ", 1)[1])


def wait_until_idle(member):
    def is_idle():
        before = metric(member, "process_cpu_seconds_total")
        time.sleep(0.5)
        return metric(member, "process_cpu_seconds_total") - before < 0.05
    eventually(is_idle, "the member has done all that it can", 60)


def ask_and_end(connection, path, *headers):
    """Sends a GET and then a FIN, as `nc -N` does."""
    connection.sendall(request("GET", path, b"", *headers))
    connection.shutdown(socket.SHUT_WR)
    return connection


def list_answer(connection):
    """The status, and the length of the list or the code of the refusal."""
    with connection, http.client.HTTPResponse(connection) as response:
        response.begin()
        body = json.loads(response.read())
        return response.status, len(body) if response.status == 200 else body["code"]
