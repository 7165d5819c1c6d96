from rig import ROOT, free_ports


def check_example(rig, language):
    settings = {"SWIFTWATER_BIN_DIR": rig.binaries, "SWIFTWATER_FIRST_PORT": free_ports(6)[0]}
    lines = rig.run(ROOT / "Examples/run", language, env=settings, status=0, timeout=280).stdout.splitlines()
    assert (lines[1], lines[-1]) == ("killed the leader", "the list has all 200 items, once each and in order")
