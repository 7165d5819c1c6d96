"""etcdctl's commands for users, roles and authentication print the same with real etcd and with Swiftwater."""

import re

import pytest
from etcd_stores import ETCD_DISTRO, PATIENT, Etcd
from expect import true

pytestmark = pytest.mark.suite(io_threads=2, basic=True)

SCRIPT = """auth status; auth enable; user add root:r; auth enable; --user root:r auth disable; user add root:r
    user add a:p; user add b --no-password; user list
    user get a; user get x; role add app; role add app; role list; role get app; role get x; user grant-role a x; user grant-role x app
    role grant-permission app read k; role grant-permission app readwrite --prefix p/; role grant-permission app write a c
    role grant-permission app read --from-key x; role grant-permission app write k; role grant-permission x read k; role get app
    role revoke-permission app a c; role revoke-permission app a c; role get app; user grant-role a app; user grant-role a app
    user get a --detail; user revoke-role b app
    --user a:p get k; auth status; auth enable; get k; put k v; user list; --user a:wrong get k; --user x:p get k
    --user a:p put k v; --user a:p get k; --user a:p put p/1 v; --user a:p get --prefix p/; --user a:p get --prefix p; --user a:p del x
    --user a:p get --from-key y; --user a:p user get a; --user a:p user get b; --user a:p role get app; --user a:p role get root
    --user a:p user list; --user a:p role add x; --user a:p auth disable; --user root:r auth status; --user root:r user delete root
    --user root:r role delete root; --user root:r user revoke-role root root; --user root:r user passwd a --interactive=false
    --user a:p get p/1
    --user a:typed get p/1; --user root:r role delete app; --user root:r user get a; --user a:typed get p/1; --user root:r user delete a
    --user root:r user delete a; --user root:r auth disable; get k; auth status"""


@pytest.mark.cluster(members=1)
def test_etcdctl_answers_as_with_etcd(cluster):
    def said(store, line):
        done = store.run(ETCD_DISTRO / "etcdctl", "--endpoints", store.endpoints[0], *PATIENT, *line.split(), input="typed\n")
        return line, done.returncode, done.stdout, re.findall("^Error.*", done.stderr, re.M)

    with Etcd(1, ["--bcrypt-cost", "4"], ETCD_DISTRO / "etcd") as etcd:
        pairs = [(said(etcd, line), said(cluster, line)) for line in re.split(r"; |\n +", SCRIPT)]
    true(sum(a[1] == 0 for a, _ in pairs) > 30, "too few commands succeed to compare anything")
    true(all(a == b for a, b in pairs), [(a, b) for a, b in pairs if a != b])
