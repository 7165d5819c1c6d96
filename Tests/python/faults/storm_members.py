"""Real members that can be killed, frozen and cut off, as the storm sees them."""

import signal
import threading
import time

import grpc
from expect import eventually
from fleet import Connected, Fleet
from swiftwater.v1 import fault_pb2, fault_pb2_grpc

UP, DOWN, FROZEN = "up", "down", "frozen"


class Timeline:
    """What happened when, in a file and for the end; and everything that is wrong."""

    def __init__(self, path, judges_delays=True):
        self.judges_delays = judges_delays
        self.began = time.monotonic()
        self.file = open(path, "w", encoding="utf-8")
        self.wrong = []
        self.counts = {}
        self.lock = threading.Lock()

    def note(self, text, kind=None):
        with self.lock:
            if kind:
                self.counts[kind] = self.counts.get(kind, 0) + 1
            self.file.write(f"{time.monotonic() - self.began:9.3f}  {text}\n")
            self.file.flush()

    def complain(self, text):
        self.note(f"WRONG: {text}")
        print(f"storm: WRONG: {text}", flush=True)
        with self.lock:
            self.wrong.append(text)

    def complain_of_delay(self, text):
        """A busy machine may be the cause."""
        (self.complain if self.judges_delays else self.note)(text)


class StormMember(Connected):
    """Its state is what the storm wants it to be; `look` complains when it is not."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.number, self.state, self.fault = int(self.name[1:]), DOWN, fault_pb2_grpc.FaultStub(self.connection)

    def start(self):
        self.state = UP
        return super().start()

    def kill(self):
        self.state = DOWN
        super().kill()

    def terminate(self):
        """SIGTERM: the manual gives it five seconds, and an exit status of 0. This machine gets a few more."""
        self.state, began, timeline = DOWN, time.monotonic(), self.rig.timeline
        status = self.stop()
        # A program that has said nothing yet ends as any does: nothing of it listens for signals.
        if status != 0 and (self.log() or status != -signal.SIGTERM):
            timeline.complain(f"{self.name} ended with {status} on SIGTERM: {self.last_words()}")
        seconds = time.monotonic() - began
        (timeline.complain_of_delay if seconds > 15 else timeline.note)(f"{self.name} ended {seconds:.3f} s after SIGTERM")

    def freeze(self):
        self.state = FROZEN
        self.pause()

    def thaw(self):
        self.resume()
        self.state = UP

    def look(self):
        """A member that ended by itself is a finding; it is started again."""
        if self.state == UP and not self.is_running:
            self.rig.timeline.complain(f"{self.name} ended by itself with {self.child.returncode}: {self.last_words()}")
            self.start()


class StormCluster(Fleet):
    member_type = StormMember

    def __init__(self, members, binaries, directory, judges_delays):
        super().__init__(members, ["--enable-faults"], failover=True, binaries=binaries, directory=directory)
        self.timeline = Timeline(self.directory / "timeline.txt", judges_delays)
        # What each member shall do to its links, by (member, peer); and which members have not been told yet.
        self.links, self.untold = {}, set()

    def of(self, state):
        return [member for member in self.members if member.state == state]

    def leader(self):
        """The member that leads in the newest term, as far as anybody says."""
        return self.newest_leader(self.of(UP), 0.3)

    # Links. A member that is dead or frozen is told when it can hear.

    def set_link(self, member, peer, to=False, back=False, delay_ms=0):
        """What `member` does to what it sends to `peer` (to, delay_ms) and hears from it (back)."""
        self.links[member.number, peer.number] = fault_pb2.Link(peer=peer.name, drop_to=to, drop_from=back, delay_ms=delay_ms)
        self.untold.add(member.number)

    def heal_links(self, pairs):
        for member, peer in pairs:
            self.set_link(member, peer)

    def forget_links(self, member):
        """A process that starts knows no faults."""
        if any(not self.is_whole(link) for (number, _), link in self.links.items() if number == member.number):
            self.untold.add(member.number)

    @staticmethod
    def is_whole(link):
        return not (link.drop_to or link.drop_from or link.delay_ms)

    def tell(self):
        for member in self.of(UP):
            if member.number not in self.untold:
                continue
            links = [link for (number, _), link in self.links.items() if number == member.number]
            try:
                member.fault.SetLinks(fault_pb2.SetLinksRequest(links=links), timeout=0.5)
                self.untold.discard(member.number)
            except grpc.RpcError:
                pass  # it is starting, or too busy: it is told at the next turn

    def has_majority(self):
        """Whether some member that runs can speak with enough others, both ways, to lead."""
        up = self.of(UP)
        needed = len(self.members) // 2 + 1

        def speaks(one, other):
            return one is other or not any(
                (link := self.links.get((a.number, b.number))) and (link.drop_to or link.drop_from)
                for a, b in ((one, other), (other, one)))
        return any(sum(speaks(one, other) for other in up) >= needed for one in up)

    def bring_back_all(self):
        """Everybody runs, nothing is cut."""
        for member in self.of(FROZEN):
            member.thaw()
        for member in self.of(DOWN):
            member.start()
        self.links = {pair: fault_pb2.Link(peer=link.peer) for pair, link in self.links.items()}
        for member in self.members:
            eventually(lambda member=member: member.look() or member.fault.Heal(fault_pb2.HealRequest(), timeout=5),
                       f"{member.name} comes back", 30, ignoring=grpc.RpcError)
        self.untold = set()

    def look(self):
        for member in self.members:
            member.look()
