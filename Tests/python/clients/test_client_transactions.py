"""`atomically`, in every library. test_rules_LANGUAGE.py runs these for the other languages."""

import pytest
import test_client_rules
from client_drivers import scenario
from client_relay import Relay
from expect import eventually

pytestmark = [pytest.mark.suite(seconds=30), pytest.mark.cluster(members=1)]
clients = test_client_rules.clients
db = test_client_rules.db
NO_FUNCTIONS = {"cli": "a script compares revisions itself"}
CALLERS = 32


@pytest.mark.cluster(failover=True)
@scenario(rule=None, **NO_FUNCTIONS)
def test_each_transfer_applies_once_through_the_loss_of_the_leader(me, cluster, db):
    accounts = [f"{me.name}/{number}" for number in range(8)]
    expected = dict.fromkeys(accounts, 1_000)
    for account in accounts:
        db.set(account, "1000")
    me.together(lambda: cluster.cli("transfer-leadership", "n1"))
    client, transfers = me.connect(), []
    for amount in range(1, CALLERS + 1):
        source, target = accounts[amount % 8], accounts[(amount + 1 + amount // 8) % 8]
        expected[source] -= amount
        expected[target] += amount
        transfers.append(client.start("transfer", source=source, target=target, amount=amount))
    transfers.pop(0).result()
    me.together(cluster[0].kill)
    for transfer in transfers:
        transfer.result()
    assert {account: int(db.get(account)) for account in accounts} == expected


@scenario(rule=None, **NO_FUNCTIONS)
def test_keys_that_enter_or_leave_a_range_make_the_function_run_again(me, cluster, db):
    client, prefix = me.connect(), f"{me.name}/"
    claims = [client.start("claim", prefix=prefix, key=f"{prefix}{number}", most=10) for number in range(CALLERS)]
    assert sum(claim.result() for claim in claims) == db.count(prefix) == 10
    leavers = [client.start("leave", prefix=prefix, key=key.decode(), least=3) for key in db.keys(prefix)]
    assert sum(leaver.result() for leaver in leavers) == 7 and db.count(prefix) == 3


@scenario(rule=1, **NO_FUNCTIONS)
def test_a_commit_of_unknown_outcome_does_not_run_the_function_again(me, cluster, db):
    relay, key = Relay(cluster[0]), f"{me.name}/only in the commit"
    relay.lose_responses_to(key)
    claim = me.connect(relay, timeout=5).start("claim", prefix=f"{me.name}/", key=key, most=2)
    eventually(lambda: db.entry(key), "the commit is applied")
    claim.fails("OutcomeUnknown")
    assert db.entry(key).version == 1
