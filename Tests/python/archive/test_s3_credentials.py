"""Temporary S3 credentials, from services on loopback."""

import http.server
import json
import threading
import time
import urllib.parse
from datetime import datetime, timezone

import pytest

from archive_rig import FAST
from expect import eventually
from rig import free_ports

pytestmark = pytest.mark.suite(io_threads=2)

ROLE = "arn:aws:iam::123456789012:role/a+b"
WEB, CONTAINER = "AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_FULL_URI"
both_kinds = pytest.mark.parametrize("service", [WEB, CONTAINER], indirect=True)


class Request(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def do_GET(self):
        status, fields = self.server.issue(self.headers["Authorization"], "Token")
        self.answer(status, json.dumps(fields))

    def do_POST(self):
        form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        assert (form["Action"], form["RoleArn"]) == ("AssumeRoleWithWebIdentity", ROLE)
        status, fields = self.server.issue(form["WebIdentityToken"], "SessionToken")
        self.answer(status, "".join(f"<{name}>{value}</{name}>" for name, value in fields.items()))

    def answer(self, status, body):
        if self.server.refusals:
            status, body = 400, self.server.refusals.pop()
        self.wfile.write(f"HTTP/1.0 {status} -\r\n\r\n{body}".encode())


class Service(http.server.ThreadingHTTPServer):
    """Both STS and a container's agent. Its bucket takes only the credentials in `issued`."""

    def __init__(self, rig):
        super().__init__(("127.0.0.1", free_ports(1)[0]), Request)
        self.shown, self.issued, self.seconds, self.status = [], [], 3600, 200
        # Bodies that replace the next answers.
        self.refusals = []
        self.file, self.bucket = rig.directory / "token", rig.bucket()
        self.bucket.denies = lambda request: request.headers["x-amz-security-token"] not in self.issued
        self.rotate("first+token")
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()

    def rotate(self, token):
        self.file.with_name("next").write_text(token + "\n")
        self.file.with_name("next").replace(self.file)

    def issue(self, token, session_field):
        self.shown.append(token)
        if self.status != 200:
            return self.status, {"Code": "Refused", "Message": "not \x1b[2J today"}
        self.issued.append(session := f"session/{len(self.shown)}")
        expiry = datetime.fromtimestamp(time.time() + self.seconds, timezone.utc).isoformat()
        return 200, {"AccessKeyId": "id", "SecretAccessKey": "secret", session_field: session, "Expiration": expiry}


@pytest.fixture
def service(archiving, monkeypatch, request):
    with Service(archiving) as service:
        (archiving.directory / ".aws/credentials").unlink()
        url = f"http://127.0.0.1:{service.server_port}"
        monkeypatch.setenv("AWS_ENDPOINT_URL_STS", url)
        monkeypatch.setenv("AWS_ROLE_ARN", ROLE)
        monkeypatch.setenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", str(service.file))
        monkeypatch.setenv(request.param, str(service.file) if request.param == WEB else f"{url}/v1/credentials")
        yield service
        service.shutdown()


def archive_a_write(cluster, keys):
    keys.put(b"key", b"%f" % time.time())
    return cluster.wait_for_archive()


@both_kinds
def test_one_request_serves_a_member_and_one_a_restore(service, archiving):
    cluster, keys = archiving.cluster(*FAST, url=service.bucket.url)
    archive_a_write(cluster, keys)
    assert archiving.restore(url=service.bucket.url) == keys.all()
    assert service.shown == ["first+token"] * 2


@both_kinds
def test_they_are_renewed_with_the_current_token_after_an_outage(service, archiving):
    service.seconds = 2
    cluster, keys = archiving.cluster(*FAST, url=service.bucket.url)
    service.status = 503
    service.rotate("second")
    eventually(lambda: keys.put(b"key", b"v") and "second" in service.shown, "a renewal fails", pause=0.2)
    service.issued, service.seconds, service.status = [], 3600, 200
    assert archive_a_write(cluster, keys)["gaps"] == 0
    assert archiving.restore(url=service.bucket.url) == keys.all()


@both_kinds
def test_credentials_that_s3_calls_expired_are_replaced(service, archiving):
    cluster, keys = archiving.cluster(*FAST, url=service.bucket.url)
    service.bucket.denial, service.issued = (400, "ExpiredToken"), []
    archive_a_write(cluster, keys)
    assert service.issued


@both_kinds
def test_failures_are_named_and_static_keys_come_first(service, archiving, monkeypatch):
    service.status = 403
    assert "issued no S3 credentials: Refused: not ?[2J today" in archiving.refusal(url=service.bucket.url, status=2)
    service.rotate("two\nlines")
    assert "not printable" in archiving.refusal(url=service.bucket.url, status=64)
    service.file.unlink()
    assert "token is missing or empty" in archiving.refusal(url=service.bucket.url, status=64)
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "id")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "secret")
    assert "nothing has been archived" in archiving.refusal(url=service.bucket.reader_url, status=2)
    assert len(service.shown) == 1


@pytest.mark.parametrize("service", [CONTAINER], indirect=True)
@pytest.mark.parametrize("start", ["ftp://127.0.0.1", "http://localhost@127.0.0.1", "127.0.0.1"])
def test_the_token_goes_only_to_a_known_kind_of_address(service, archiving, monkeypatch, start):
    monkeypatch.setenv(CONTAINER, f"{start}:{service.server_port}/")
    assert "must use https" in archiving.refusal(url=service.bucket.url, status=64)
    assert service.shown == []


@both_kinds
def test_a_token_that_is_not_valid_yet_is_retried_and_a_plain_refusal_is_shown(service, archiving):
    service.refusals = ["the role cannot be assumed\n", "<Error><Code>InvalidIdentityToken</Code></Error>"]
    assert "HTTP 400: the role cannot be assumed" in archiving.refusal(url=service.bucket.url, status=2)
