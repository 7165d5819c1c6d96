"""Native calls to a cluster's first member, by the thousand."""

import asyncio
import contextlib
import socket
import struct

from http2 import PREFACE, SETTINGS, Channel, frame, request_headers
from swiftwater.v1 import cluster_pb2
from swiftwater.v1 import kv_pb2 as pb


def ask(cluster, method, *messages):
    """The answers to calls of one of our methods. Two thousand leave together."""
    return ask_each(cluster, [(method, message) for message in messages])


def ask_each(cluster, calls):
    encoded = [(request_headers(f"/swiftwater.v1.{method}".encode()), message.SerializeToString()) for method, message in calls]

    async def run():
        channel = await Channel.open(cluster.endpoints[0])
        with contextlib.closing(channel.transport):
            return [answer for first in range(0, len(calls), 2_000) for answer in await channel.call(encoded[first:first + 2_000])]
    return asyncio.run(run())


def ask_large(cluster, path, message):
    """The answer to one call, or its error."""
    with cluster[0].channel() as channel:
        done = channel.unary_unary(path).future(message, timeout=60)
        return done.details() if done.exception() else done.result()


def put(key, value=b"v", **more):
    return pb.SetRequest(key=key, value={"data": value}, **more)


def transact(cluster, operations, **more):
    return ask_large(cluster, "/swiftwater.v1.KV/Transact", pb.TransactRequest(operations=operations, **more).SerializeToString())


def fill(cluster, count, value=b"v"):
    """Returns the revision."""
    for first in range(0, count, 5_000):
        answer = transact(cluster, [{"set": put(b"k%05d" % number, value)} for number in range(first, min(count, first + 5_000))])
    return pb.TransactResponse.FromString(answer).revision


def open_sessions(cluster, count):
    """Returns the id of the last."""
    answers = ask(cluster, "Cluster/OpenSession", *[cluster_pb2.OpenSessionRequest()] * count)
    return cluster_pb2.OpenSessionResponse.FromString(answers[-1]).session_id


def status_of(cluster):
    return cluster_pb2.StatusResponse.FromString(ask(cluster, "Cluster/Status", cluster_pb2.StatusRequest())[0])


def reading_nothing(cluster, source="127.0.0.1"):
    connection = socket.create_connection(tuple(cluster.endpoints[0].split(":")), 60, (source, 0))
    connection.sendall(PREFACE + frame(SETTINGS, 0, 0, struct.pack(">HI", 4, 0)))
    return connection


def costly(*operations, times=19, **fields):
    """A transaction that compares all keys of `fill` so many times."""
    return pb.TransactRequest(compare=[{"prefix": b"k", "relation": "GREATER", "version": 0}] * times, operations=operations, **fields)
