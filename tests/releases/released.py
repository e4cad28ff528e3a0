#!/usr/bin/env python3
"""Plays stories with released and new programs, and compares them with the release alone."""

import argparse
import os
import subprocess
import sys
import tempfile
from collections.abc import Callable
from concurrent.futures import Executor, ProcessPoolExecutor
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "kit"))
from stories import chat, encryption, operation, rolling
from stories.compare import Step, compare
from stories.server import cluster
from stories.stage import NEW_AMONG_OLD, NEW_CLIENTS, OLD_AMONG_NEW, OLD_CLIENTS, REFERENCE, UPGRADED, Pairing, Stage

Story = Callable[[Stage], None]

SERVER = [OLD_CLIENTS, UPGRADED]
CLIENTS = [*SERVER, NEW_CLIENTS]
DEVICES = [*CLIENTS, OLD_AMONG_NEW, NEW_AMONG_OLD]
STORIES: dict[Story, list[Pairing]] = {
    chat.messages: DEVICES,
    chat.edits: DEVICES,
    chat.groups: CLIENTS,
    chat.accounts: CLIENTS,
    chat.offline: CLIENTS,
    encryption.link_codes: DEVICES,
    encryption.history_codes: DEVICES,
    encryption.key_reset: DEVICES,
    encryption.key_reset_with_proof: [OLD_CLIENTS, NEW_CLIENTS, NEW_AMONG_OLD],
    operation.bot: SERVER,
    operation.tokens: SERVER,
    operation.operator: SERVER,
}
ROLLING = "rolling_upgrade"


def play(story: Story, pairing: Pairing, old: Path, new: Path) -> tuple[list[Step], list[str]]:
    """Returns the steps, and the error that has ended the story early."""
    with (
        tempfile.TemporaryDirectory(prefix="rove-story.") as folder,
        cluster(new if pairing.server else old, Path(folder), 1) as nodes,
    ):
        stage = Stage(old, new, pairing, nodes[0])
        try:
            story(stage)
        except Exception as error:  # The steps before it usually show the cause.
            return stage.steps, [repr(error)]
        return stage.steps, []


def report(title: str, problems: list[str]) -> bool:
    print(f"{'FAILED' if problems else 'ok':6} {title}", *problems, sep="\n         ", flush=True)
    return not problems


def check_stories(pool: Executor, stories: list[Story], old: Path, new: Path) -> bool:
    runs = {
        (story, pairing): pool.submit(play, story, pairing, old, new)
        for story in stories
        for pairing in [REFERENCE, *STORIES[story]]
    }
    passed = True
    for (story, pairing), run in runs.items():
        reference, errors_of_reference = runs[story, REFERENCE].result()
        if errors_of_reference and pairing != REFERENCE:
            continue
        steps, errors = run.result()
        problems = [f"{difference} {difference.error}".strip() for difference in compare(reference, steps)]
        passed &= report(f"{story.__name__}, {pairing.name}: {len(steps)} steps", problems + errors)
    return passed


def check_rolling(old: Path, new: Path) -> bool:
    with tempfile.TemporaryDirectory(prefix="rove-story.") as folder:
        try:
            return report(f"{ROLLING}: {rolling.upgrade(old, new, Path(folder))} posts", [])
        except (RuntimeError, TimeoutError, subprocess.TimeoutExpired) as error:
            return report(ROLLING, [str(error)])


def main() -> None:
    names = [*(story.__name__ for story in STORIES), ROLLING]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--new", type=Path, required=True, help="the directory with the new programs")
    parser.add_argument("--story", action="append", choices=names, help="plays only this story")
    parser.add_argument("old", type=Path, help="the directory with the programs of the last release")
    arguments = parser.parse_args()
    selected = arguments.story or names
    old = arguments.old.resolve()
    new = arguments.new.resolve()
    # A story waits for about half of its time.
    with ProcessPoolExecutor(min(2 * (os.cpu_count() or 1), 8)) as pool:
        passed = check_stories(pool, [story for story in STORIES if story.__name__ in selected], old, new)
        if ROLLING in selected:
            passed &= pool.submit(check_rolling, old, new).result()
    sys.exit(not passed)


if __name__ == "__main__":
    main()
