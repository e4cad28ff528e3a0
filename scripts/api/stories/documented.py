"""The differences from a release that docs/operating/upgrade.md explains. All others are breaks."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Documented:
    """`difference` is a line of the report. The upgrade page must contain `quote`."""

    release: str
    story: str
    difference: str
    quote: str


DOCUMENTED = [
    Documented(
        "8ad7d252",
        "edits",
        "bob: rove history #Lunch --json | $[1].text: 'Soup, @bob?', now ''",
        "The event of an edited message has an empty text",
    ),
    Documented(
        "8ad7d252",
        "edits",
        "bob: rove history #Lunch --json | $[1].text: 'Soup, @bob?', now 'Rice, @bob?'",
        "print an edited message with its newest text",
    ),
    Documented(
        "8ad7d252",
        "offline",
        "alice: rove history #Nothing --json | code: 2, now 4",
        "an unknown `#TITLE` gives exit code 4",
    ),
    Documented("8ad7d252", "offline", "bob: rove log-out | code: 0, now 2", "`rove log-out` exits with 2"),
    Documented(
        "8ad7d252",
        "code_without_flag",
        "laptop: rove encryption use-code {} --json | code: 0, now 5",
        "calls the archive of a new history code damaged",
    ),
    Documented(
        "8ad7d252",
        "key_reset_with_proof",
        "alice: rove encryption reset --yes | code: 0, now 5",
        "tries a reset under `key_reset_needs_proof`",
    ),
    Documented(
        "8ad7d252",
        "key_reset_with_proof",
        "alice: rove send bob Meanwhile --timeout 15 | code: 0, now 4",
        "cannot post encrypted until it gets a code",
    ),
    Documented(
        "8ad7d252",
        "bot",
        "alice: rove history #Builds --json | $[6].text: '{\"text\": \"undeclared\"}', now 'undeclared'",
        "multipart forms are decoded",
    ),
    Documented(
        "8ad7d252", "bot", "alice: rove history #Builds --json | $[7].text: 'text=form', now 'form'", "A bot's `text=…`"
    ),
    Documented("8ad7d252", "bot", "HTTP: post job=nightly&token=secret | code: 201, now 400", "with a token get `400`"),
    Documented(
        "9f975ad4", "offline", "carla: rove list --wait 1 --json | code: 4, now 0", "an empty `rove list` exits with 0"
    ),
    Documented("9f975ad4", "bot", "HTTP: post job=nightly&status=failed | code: 400, now 201", "0.1.1 answered `400`"),
]
