"""An operator who recovers a cluster with native flags by what `swiftwater status` prints."""

import re

from expect import eventually


def printed(cluster, at=None, command="status"):
    """The output on one line."""
    return " ".join(cluster.try_cli(command, at=at).stdout.split())


def offered_step(cluster, kind, among, at=None):
    """Waits for a step that names one of these members. Returns the members that it names, and its code."""
    def find():
        text = printed(cluster, at)
        for names, code in re.findall(rf"restart (n\d(?:, n\d)*) with --recovery-choice ({kind}-\w+)", text):
            named = [cluster[name] for name in names.split(", ")]
            if set(named) & set(among):
                return named, code
        raise LookupError(text)
    return eventually(find, f"status offers a {kind} code", pause=0.2, ignoring=LookupError)


def restart_with(member, code):
    if member.is_running:
        member.stop()
    member.flags += ["--recovery-choice", code]
    return member.start()


def rebuild(cluster, at=None):
    """Returns the member that has begun the new cluster."""
    [best], code = offered_step(cluster, "rebuild", cluster.members, at)
    return restart_with(best, code).wait_until_ready()


def follow(cluster, members):
    waiting = set(members)
    while waiting:
        named, code = offered_step(cluster, "follow", waiting)
        for member in named:
            restart_with(member, code)
        for member in named:
            member.wait_until_ready()
        waiting -= set(named)


def write(cluster, key, at):
    """Returns once all of these members have applied the write."""
    revision = cluster.json("set", key, "v", at=at)["revision"]
    eventually(lambda: all(member.status().revision >= revision for member in at), f"the members have {key}")
    return revision


def keys(cluster, member):
    return cluster.cli("keys", at=[member]).split()


def voters(cluster, member):
    return sorted(each["name"] for each in cluster.json("members", at=[member])["members"] if each["voter"])
