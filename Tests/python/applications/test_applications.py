"""Real applications keep running, and keep doing their job, through a switch from etcd, a leader's death and a full restart."""

import pytest
from application_jobs import APPLICATIONS, patiently
from etcd_rig import leader
from isolated_hosts import Host
from switch_steps import kill

pytestmark = [
    pytest.mark.suite(slow=True, seconds=240, needs_root=True, setup=("applications",),
                      needs=("traefik", "coredns", "vault", "weed", "rabbitmq-server")),
    pytest.mark.timeout(900)]


@pytest.mark.parametrize("kind", APPLICATIONS)
def test_an_application_does_its_job(etcd, kind):
    def switch():
        for member in members:
            member.child.terminate()
        for member in members:
            member.wait_for_exit()
        etcd.start(members)

    def restart_all():
        kill(members)
        etcd.start(members)

    def check(count):
        patiently(lambda: application.process.assert_running() or all(map(application.remembers, range(count))), f"{count} jobs stand")
    with Host(etcd, "private", 1).network():
        members = etcd.cluster(real=True, failover=True)
        application = kind(etcd, members)
        for number, event in enumerate([lambda: None, switch, lambda: leader(members).kill(), restart_all]):
            event()
            application.work(number)
            check(number + 1)
        application.restart()
        check(4)
