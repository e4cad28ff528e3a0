"""Shows that each check can fail: plants changes in the real input of its extractor.

A breaking change must be reported, and an addition must yield a new fact and pass.
"""

import re
from collections.abc import Callable, Iterator
from typing import NamedTuple

from facts import Texts, broken


class Plant(NamedTuple):
    # The end of the name of the input.
    where: str
    pattern: str
    replacement: str
    # Words of the report about a breaking change, or of the new fact of an addition.
    expected: str
    is_addition: bool = False


def addition(where: str, pattern: str, replacement: str, expected: str) -> Plant:
    return Plant(where, pattern, replacement, expected, is_addition=True)


PLANTS = {
    "python": [
        Plant("_rove.py", r"def create_direct\(", "def make_direct(", "Client.create_direct: is async"),
        Plant("_rove.py", r"(def log_in\(cls, )server: str,handle: str", r"\1handle: str,server: str", "01 is server"),
        Plant("_rove.py", r"(def reset_password\(server: )str", r"\1bytes", "reset_password: argument 01"),
        Plant("_rove.py", r"(def posted\(self,? *\) -> )int", r"\1str", "Post.posted: is async method -> int"),
        Plant("_rove.py", r"(foreground:bool = )True", r"\1False", "default of foreground is True"),
        Plant("_rove.py", r"(foreground:bool = \w+)", r"\1, planted:int", "(now: planted, store)"),
        Plant("_rove.py", r"\n    READ_ONLY = ", "\n    READER = ", "Role.READ_ONLY"),
        Plant("_lists.py", "__aiter__", "_iterate", "TimelineFeed.__aiter__"),
        Plant("__init__.py", r'"Protocol", ', '"Protocol", "Pixels", ', "Pixels: is class"),
        addition("_rove.py", r"(foreground:bool = True)", r"\1, planted:int = 0", "default of planted"),
        addition("_rove.py", r"\n    READ_ONLY = ", r"\n    PLANTED = 99\g<0>", "Role.PLANTED"),
    ],
    "kotlin": [
        Plant("rove.kt", "fun `createDirect`", "fun `makeDirect`", "Client.createDirect: is suspend"),
        Plant("rove.kt", r"(fun `resetPassword`\(`server`: )kotlin.String", r"\1Int", "resetPassword: argument 01"),
        Plant("rove.kt", r"(fun `posted`\(\) ?: )kotlin.Long", r"\1Int", "Post.posted: is suspend fun () -> Long"),
        Plant("rove.kt", r"data class Options \(", r"\g<0>val planted: Int = 0,", "argument 01 is store"),
        Plant("rove.kt", r"(`foreground`: kotlin.Boolean = )true", r"\1false, val more: Int", "(now: more, store)"),
        Plant("rove.kt", r"\bREAD_ONLY,", "", "Role.READ_ONLY"),
        Plant("rove.kt", r"interface SecretStore \{", r"\g<0>\nfun planted()\n", "SecretStore: requires"),
        Plant("Flows.kt", "val Client.states", r"internal \g<0>", "Client.states"),
        addition("rove.kt", r"`foreground`: kotlin.Boolean = true", r"\g<0>, val planted: Int = 0", "Options.planted"),
        addition("Client.kt", r"\Z", "\nfun resetPassword(planted: Int) {}", "resetPassword: requires planted"),
    ],
    "swift": [
        Plant("Rove.swift", r"func createDirect\(", "func makeDirect(", "Client.createDirect: is func"),
        Plant("Rove.swift", r"func resetPassword\(server:", "func resetPassword(at server:", "01 is server"),
        Plant("Rove.swift", r"(func item\(\) *)->", r"\1throws ->", "Post.item: is func () -> String"),
        Plant("Rove.swift", r"foreground: Bool = true", "foreground: Bool", "(now: foreground, store)"),
        Plant("Rove.swift", r"public let deviceName", "let deviceName", "Options.deviceName"),
        Plant("Rove.swift", r"case readOnly\b", "", "Role.readOnly"),
        Plant("Lists.swift", "extension Device: Identifiable {}", "", "Device: extends Identifiable"),
        addition("Rove.swift", r"foreground: Bool = true", r"\g<0>, planted: Int = 0", "default of planted"),
        addition("Rove.swift", r"case readOnly\b", r"\g<0>\ncase planted", "Role.planted"),
    ],
    "typescript": [
        Plant("package.json", '"./service-worker"', '"./worker"', "rove-client/service-worker: exports serveFile"),
        Plant("package.json", '"./dist/rove.wasm"', '"./dist/gone.wasm"', "rove-client/rove.wasm"),
        Plant("types/index.d.ts", r"export \{ Feed", "export { type Feed", "Feed: is class"),
        Plant("types/client.d.ts", r"createDirect\(handle: string", r"\g<0>, more: number", "(now: handle, more)"),
        Plant("types/client.d.ts", r"logOut\(\): Promise<boolean>", "logOut(): Promise<void>", "Client.logOut"),
        Plant("types/types.d.ts", r'"readOnly" \| ', "", 'Role: can be "readOnly"'),
        Plant("types/types.d.ts", r"interface SendOptions .*\{", r"\g<0> planted: number;", "SendOptions: requires"),
        Plant("types/types.d.ts", "readonly isBot:", "readonly isBot?:", "Profile.isBot"),
        addition("types/types.d.ts", r"interface SendOptions .*\{", r"\g<0> planted?: number;", "SendOptions.planted"),
        addition("types/types.d.ts", r"interface Profile \{", r"\g<0> planted: number;", "Profile.planted"),
        addition("types/types.d.ts", r"type Role = ", r'\g<0>"planted" | ', 'Role: can be "planted"'),
    ],
    "commands": [
        Plant("rove list", "--wait", "--pause", "rove list --wait: takes a value"),
        Plant("rove list", "ROVE_PROFILE", "ROVE_HOME", "reads $ROVE_PROFILE"),
        Plant("rove history", r"\[default: 50\]", "[default: 5]", "--limit: default is 50"),
        Plant("rove members role", "read-only", "reader", "can be read-only"),
        Plant("rove open", r"\[TARGET\]", "<TARGET>", "rove open: requires nothing (now: argument 1)"),
        Plant("rove-server init", r"\[OPTIONS\]", r"\g<0> --host <NAME>", "(now: --host)"),
        addition("rove list", "Options:\n", r"\g<0>      --planted  A new flag\n", "rove list --planted"),
        addition("rove read", "<TARGET>", "[TARGET]", "rove read: requires nothing"),
    ],
    "settings": [
        Plant("drain_s type", r"invalid type: .*", "unknown key `drain_s`", "drain_s: is a whole number"),
        Plant("push.web.ports type", "a sequence", "a string", "push.web.ports: is a sequence"),
        Plant("accounts.sign_up values", "`closed`", "`shut`", "accounts.sign_up: can be closed"),
        Plant("data_dir variable", ".+", "", "reads $ROVE_DATA_DIR"),
        Plant("cluster missing", r"\Z", " listen", "cluster: requires"),
        addition("log_format values", "`json`", "`json`, `planted`", "log_format: can be planted"),
    ],
    "json": [
        Plant("rove send", '"seq":', '"number":', "rove send $.seq"),
        Plant("rove history", r'"message_id":"(\w+)"', '"message_id":1', "$event.message_id: is string"),
        Plant("rove list", '"Group"', '"group"', "$.kind: can be Group"),
        Plant("cluster status", '"lag":', '"behind":', "$.partitions[].replicas[].lag"),
        addition("rove send", '"seq":', '"planted":1,"seq":', "rove send $.planted"),
    ],
    "http": [
        Plant("public /openapi.json", "GET", "POST", "GET /openapi.json"),
        Plant("admin /v1/import/history", "POST", "PUT", "admin POST /v1/import/history"),
        Plant("openapi", '"device_secret"', '"secret"', "POST /v1/log-in 200 $.device_secret"),
        Plant("openapi", r'(?s)("LogIn": \{.*?"required": \[)', r'\1"device_name",', "request $: requires"),
        Plant("answer GET /v1/accounts", '"next"', '"after"', "admin GET /v1/accounts 200 $.next"),
        Plant("answer POST /v1/bots", " 200,", " 422,", "answers (handle=str) with 200"),
        addition("public /healthz", "GET", "GET,POST", "POST /healthz"),
        addition("openapi", r'(?s)"LogIn": \{.*?"properties": \{', r'\g<0>"planted": {},', "request $.planted"),
    ],
    "metrics": [
        Plant("metrics", r"\brove_tickets\b", "rove_waiting", "rove_tickets: is gauge"),
        Plant("metrics", "rove_posts counter", "rove_posts gauge", "rove_posts: is counter"),
        Plant("metrics", r"\{peer=", "{node=", "rove_peer_links: has the labels (peer)"),
        Plant("metrics", '"sign_ups"', '"accounts"', "limit can be sign_ups"),
        addition("metrics", "# EOF", "# TYPE rove_planted gauge\nrove_planted 1", "rove_planted: is gauge"),
    ],
}


def failures(interface: str, texts: Texts, extract: Callable[[Texts], set[str]], current: set[str]) -> Iterator[str]:
    """Plants all breaking changes at once, and then all additions. Returns what went wrong."""
    for are_additions in (False, True):
        plants = [plant for plant in PLANTS[interface] if plant.is_addition == are_additions]
        planted = dict(texts)
        for plant in plants:
            for name in (name for name in texts if name.endswith(plant.where)):
                planted[name] = re.sub(plant.pattern, plant.replacement, planted[name])
        facts = extract(planted)
        reports = broken(current, facts)
        if are_additions:
            yield from (f"self-test: an addition was reported: {report}" for report in reports)
        seen = facts - current if are_additions else reports
        for plant in plants:
            if not any(plant.expected in line for line in seen):
                yield f"self-test: nothing says `{plant.expected}` after a change of `{plant.pattern}`; see plants.py"
