"""Random users, roles and requests beside users_model.py. USERS and SEED set the length and the course of the run."""

import os

import pytest
from users_model import Play
from users_world import World

pytestmark = pytest.mark.suite(seconds=30)


def test_random_users_get_what_the_model_allows():
    with World() as world:
        Play(world.enable_auth(), int(os.environ.get("SEED", 1))).run(int(os.environ.get("USERS", 400)), 8)
