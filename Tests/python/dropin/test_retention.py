"""etcd's flags for automatic compaction and token expiry."""

import base64
import json
import time
import urllib.error
import urllib.request

from expect import eventually

TTL = 3


def post(member, path, body, token=None):
    request = urllib.request.Request(member.client_url + path, json.dumps(body).encode(), {"Authorization": token} if token else {})
    try:
        with urllib.request.urlopen(request, timeout=60) as response:
            return response.status, json.load(response)
    except urllib.error.HTTPError as error:
        return error.code, None


def sign_in(member):
    return post(member, "/v3/auth/authenticate", {"name": "root", "password": "secret"})[1]["token"]


def read_status(member, token):
    return post(member, "/v3/kv/range", {"key": base64.b64encode(b"a").decode()}, token)[0]


def test_periodic_compaction_drops_old_revisions(etcd):
    member = etcd.member("m1", {"auto-compaction-retention": "1s"}).start()
    for value in "123":
        member.ctl("put", "a", value)
    eventually(lambda: "compacted" in member.try_ctl("get", "a", "--rev=3").stderr, "the compaction")
    assert member.ctl("get", "a", "--rev=4", "--print-value-only").strip() == "3"


def test_a_token_lives_while_it_is_used(etcd):
    member = etcd.member("m1", {"auth-token-ttl": TTL}).start()
    member.ctl("user", "add", "root:secret")
    member.ctl("auth", "enable")
    born = last_use = time.monotonic()
    # Polling the idle token would renew it.
    idle, used = sign_in(member), sign_in(member)
    while last_use < born + 8:
        time.sleep(0.25)
        began = time.monotonic()
        if read_status(member, used) != 200:
            assert time.monotonic() - last_use >= TTL, "the token expired although it was used in time"
            born, used = began, sign_in(member)
        last_use = began
    assert read_status(member, idle) == 401
