"""Stories of scripts that use `rove` without encryption."""

from programs import PASSWORD, until

from .stage import Stage


def messages(stage: Stage) -> None:
    rove = stage.rove
    stage.acquaint("bob")
    (stage.folder / "notes.txt").write_text("A file")
    group = rove("alice", "new-group Lunch bob --json")["conversation"]
    rove("bob", "list --json", shows="Lunch")
    file = rove("alice", "send #Lunch --file notes.txt Noodles --json")["seq"]
    rove("bob", "send #Lunch --reply-to {} 'Grüße, 你好 👋' --json", file)
    rove("alice", "send #Lunch --thread {} --expires 1h 'Soup, @bob?' --json", file)
    rove("alice", "send #Lunch --format '*Noon*, @everyone' --json")
    rove("alice", "send #Lunch --automatic Reminder --json")
    rove("bob", "history #Lunch --json", shows="Reminder")
    stage.midway()
    rove("bob", "list --json", shows="Reminder")
    rove("bob", "search Noodles --local --json")
    rove("bob", "react #Lunch {} 👍 --json", file)
    rove("alice", "forward #Lunch {} bob --json", file)
    rove("alice", "delete #Lunch {} --json", rove("alice", "send #Lunch Wrong --json")["seq"])
    rove("alice", "pin #Lunch {}", file)
    last = rove("alice", "send #Lunch Done --json")["seq"]
    rove("bob", "tail #Lunch --after 0 --count {} --json", last)
    for options in ("--limit 2", "--since 1h", f"--before {last}", f"--thread {file}"):
        rove("bob", f"history #Lunch {options} --json")
    for options in ("noodles", "noodles --in #Lunch --files", "soup --from alice"):
        rove("bob", f"search {options} --json")
    rove("bob", "search wrong --json", codes=(1,))
    rove("bob", "threads --json")
    rove("bob", "download #Lunch {} --to bob --json", file)
    stage.record("the downloaded file", [rove("bob", "download #Lunch {} --stdout", file)])
    rove("bob", "read #Lunch")
    rove("alice", "read-by #Lunch {}", last, shows="bob")
    rove("alice", "unpin #Lunch {}", file)
    rove("bob", "edit #Lunch {} Mine --json", last, codes=(5,))
    rove("bob", "send nobody Hello --json", codes=(5,))
    rove("bob", "history #Nothing --json", codes=(2,))
    for line in ("mute alice --for 1h", "favourite alice", "unread alice", "archive #Lunch"):
        rove("bob", line)
    rove("bob", "list --json")
    rove("bob", "list --archived --json")
    rove("alice", "export")
    # An export orders the conversations by their random ids.
    stage.steps[-1].values.sort(key=lambda line: line.get("conversation") == group)


def edits(stage: Stage) -> None:
    rove = stage.rove
    stage.acquaint("bob")
    rove("alice", "new-group Lunch bob --json")
    rove("bob", "list --json", shows="Lunch")
    seq = rove("alice", "send #Lunch 'Soup, @bob?' --json")["seq"]
    stage.midway()
    rove("alice", "edit #Lunch {} 'Rice, @bob?' --json", seq)
    rove("bob", "history #Lunch --json", shows="Rice")
    rove("bob", "list --json", shows="Rice")
    rove("bob", "search rice --json", shows="Rice")
    rove("bob", "search soup --json", codes=(1,))
    rove("bob", "forward #Lunch {} alice --json", seq)
    rove("bob", "react #Lunch {} 👍 --json", seq)
    rove("bob", "react #Lunch {} --undo --json", seq)
    rove("alice", "history bob --json", shows="Rice")


def groups(stage: Stage) -> None:
    rove = stage.rove
    stage.acquaint("bob")
    for person in ("carla", "dora"):
        rove(person, f"sign-up {person}")
    rove("alice", "new-group Team bob --history all --json")
    rove("alice", "send #Team Early --json")
    rove("alice", "settings #Team --topic Plans --keep 7d --may-add admin --json")
    link = rove("alice", "link #Team --new --for 1d --uses 5 --approval --json")["link"]
    rove("alice", "members #Team add dora")
    stage.midway()
    rove("dora", "requests --json", shows="Team")
    rove("dora", "decline #Team")
    rove("dora", "requests --declined --json")
    rove("carla", "join {} --preview --json", link)
    rove("carla", "join {} --json", link)
    rove("alice", "members #Team --json", shows="carla")
    rove("alice", "members #Team approve carla")
    rove("carla", "history #Team --json", shows="Early")
    rove("bob", "members #Team add dora", codes=(5,))
    rove("alice", "members #Team role carla read-only")
    rove("carla", "send #Team Refused --json", codes=(5,))
    rove("bob", "people car --in #Team --json", shows="carla")
    rove("alice", "link #Team --revoke")
    rove("dora", "join {} --json", link, codes=(5,))
    rove("alice", "members #Team remove carla")
    rove("alice", "leave #Team --owner bob")
    rove("bob", "settings #Team --title Crew --json")
    rove("bob", "members #Crew --json")
    rove("bob", "history #Crew --json")


def accounts(stage: Stage) -> None:
    rove = stage.rove
    stage.acquaint("bob")
    rove("nobody", "list --json", codes=(3,))
    rove("nobody", "sign-up alice", codes=(5,))
    rove("nobody", "log-in alice --password-stdin", typed="a wrong password\n", codes=(3,))
    rove("alice", "profile --name Alice --status away --for 1h --json")
    rove("alice", "privacy --presence contacts --activity off --json")
    rove("laptop", "log-in alice --device-name Laptop")
    reset_code = rove("bob", "recovery-codes").split()[0]
    rove("alice", "block bob")
    stage.midway()
    rove("laptop", "blocked --json", shows="bob")
    rove("alice", "unblock bob")
    rove("bob", "profile alice --json", shows="Alice")
    rove("laptop", "privacy --json")
    with stage.background("bob", "notifications --json") as lines:
        until("the stream of notifications", lambda: "synced" in str(lines()))
        rove("alice", "send bob Wake --json")
        stage.record(
            "bob: rove notifications", until("a notification", lambda: [it for it in lines() if "Wake" in str(it)])[:1]
        )
    laptop = rove("alice", "devices --json")["device"]
    rove("alice", "devices --remove {}", laptop)
    rove("laptop", "send bob Removed --json", codes=(3,))
    rove("alice", "password --password-stdin", typed=f"{PASSWORD}\nanother long password\n")
    rove("alice", "log-out")
    rove("alice", "log-in alice --password-stdin", typed="another long password\n")
    rove("alice", "history bob --json", shows="Wake")
    rove("phone", "reset-password {}", reset_code)
    rove("phone", "log-in bob")
    rove("phone", "delete-account")


def offline(stage: Stage) -> None:
    rove = stage.rove
    stage.acquaint("bob")
    rove("carla", "sign-up carla")
    rove("carla", "list --json")
    rove("alice", "history bob --json")
    rove("bob", "history alice --json")
    with stage.outage():
        rove("alice", "send bob Queued --timeout 1 --json", codes=(4,))
        rove("bob", "send alice Dropped --timeout 1 --json", codes=(4,))
        stage.upgrade()
        rove("carla", "list --wait 1 --json")
        rove("alice", "list --wait 0 --json")
        rove("alice", "search hello --local --json")
        rove("alice", "history bob --json")
        rove("alice", "history #Nothing --json", codes=(4,))
        rove("bob", "log-out", codes=(2,))
    rove("alice", "send bob Online --json")
    rove("alice", "history bob --json", shows="Queued")
