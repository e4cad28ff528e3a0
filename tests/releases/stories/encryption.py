"""Stories of the devices of one encrypted account. The first device is `alice`."""

from programs import until

from .stage import Stage


def begin(stage: Stage) -> None:
    stage.acquaint("bob")
    for person in ("alice", "bob"):
        stage.rove(person, "encryption on --json")
    stage.rove("alice", "encrypt bob --json")
    stage.rove("alice", "send bob Secret --json")
    stage.rove("bob", "history alice --json", shows="Secret")


def link(stage: Stage, giver: str, taker: str) -> None:
    stage.rove(taker, "log-in alice")
    stage.rove(taker, "encryption status --json")
    with stage.background(giver, "encryption link --json") as lines:
        stage.rove(taker, "encryption use-code {} --json", until("the link code", lines)[0]["code"])
        stage.record(f"{giver}: rove encryption link", until("the end of the link", lambda: lines()[1:]))


def link_codes(stage: Stage) -> None:
    rove = stage.rove
    begin(stage)
    (stage.folder / "plan.txt").write_text("A secret file")
    rove("alice", "new-group Family bob --encrypted --json")
    file = rove("alice", "send #Family --file plan.txt Plan --json")["seq"]
    rove("alice", "safety-number bob --verify {}", rove("bob", "safety-number alice --json")["digits"])
    stage.midway()
    link(stage, "alice", "laptop")
    rove("laptop", "safety-number bob --json")
    rove("laptop", "send bob Linked --json")
    rove("bob", "send alice Both --json")
    for device in ("alice", "laptop"):
        rove(device, "history bob --json", shows="Both")
    for device in ("bob", "laptop"):
        stage.record(f"{device}: the file", [rove(device, "download #Family {} --stdout", file)])
    rove("laptop", "search secret --local --json")
    rove("alice", "encryption status --json")


def history_codes(stage: Stage) -> None:
    """The laptop renews the archive of the first device, which then starts again with the code."""
    rove = stage.rove
    begin(stage)
    code = rove("alice", "encryption recovery new --json")["code"]
    stage.midway()
    rove("alice", "encryption recovery renew --json")
    rove("laptop", "log-in alice")
    rove("laptop", "encryption use-code {} --json", code)
    rove("laptop", "search secret --local --json")
    rove("alice", "log-out --yes")
    rove("laptop", "send bob Later --json")
    rove("laptop", "encryption recovery renew --json")
    rove("alice", "log-in alice")
    rove("alice", "encryption use-code {} --json", code)
    rove("alice", "search later --local --json")
    rove("alice", "encryption recovery status --json")
    rove("alice", "encryption recovery remove --yes --json")


def key_reset(stage: Stage) -> None:
    begin(stage)
    stage.midway()
    stage.rove("alice", "encryption reset --yes --json")
    stage.rove("alice", "send bob Changed --json")
    stage.rove("bob", "history alice --json", shows="Changed")


def key_reset_with_proof(stage: Stage) -> None:
    begin(stage)
    stage.rove("alice", "encryption recovery new --json")
    stage.operate("admin set key_reset_needs_proof true")
    stage.rove("alice", "encryption reset --yes")
    stage.rove("alice", "send bob Afterwards")
    stage.rove("bob", "history alice", shows="Afterwards")
