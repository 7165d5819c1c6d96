"""The ports that tests give their members."""

from cluster import free_ports


def test_a_port_is_not_given_again_while_its_member_is_down():
    assert not set(free_ports(3)) & set(free_ports(3))
