"""Runs rove-check as its users do. CHECKED_SERVER is the address of a correct server."""

import asyncio
import contextlib
import os
import random
import signal
import socket
import sys
import tempfile
import unittest
from pathlib import Path
from xml.etree import ElementTree

from rove_check import address, http
from rove_check.certificate import own_certificate, stored_key
from rove_check.faults import http_error, on, on_http
from rove_check.message import Message
from rove_check.relay import Relay

SERVER = os.environ["CHECKED_SERVER"]
NODE = address.parse(SERVER)[0]
# Only a program that hangs needs this long.
HANG_S = 120
WRONG_REPEAT = on("Posted").after("Posted").change(seq=lambda it: it.seq + 1)


async def start(*arguments):
    pipes = {"stdout": asyncio.subprocess.PIPE, "stderr": asyncio.subprocess.STDOUT}
    return await asyncio.create_subprocess_exec(sys.executable, "-m", "rove_check", *map(str, arguments), **pipes)


class Case(unittest.IsolatedAsyncioTestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)

    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)

    async def expect(self, code, text, *arguments):
        program = await start(*arguments)
        try:
            output = (await asyncio.wait_for(program.communicate(), HANG_S))[0].decode()
        finally:
            with contextlib.suppress(ProcessLookupError):
                program.kill()
        self.assertNotIn("Traceback", output)
        self.assertNotIn("\x1b", output)
        self.assertIn(text, output)
        self.assertEqual(program.returncode, code, output)
        return output

    async def behind(self, rule, code, text, *arguments):
        async with Relay(NODE, rule) as relay:
            return await self.expect(code, text, "server", relay.node.url, *arguments)

    async def served_by(self, handler, text, is_tls=True, timeout=30):
        own = own_certificate()
        server = await asyncio.start_server(handler, "127.0.0.1", 0, ssl=own.context if is_tls else None)
        self.addCleanup(server.close)
        url = f"127.0.0.1:{server.sockets[0].getsockname()[1]}?pin={own.pin}"
        await self.expect(2, text, "server", url, "--timeout", timeout)


def answering(data):
    async def answer(reader, writer):
        await reader.read(1)
        writer.write(data)
        writer.close()

    return answer


class BadServers(Case):
    async def test_an_unreachable_server(self):
        with socket.socket() as unused:
            unused.bind(("127.0.0.1", 0))
            junit = self.folder / "out.xml"
            await self.expect(
                2, "no TLS connection", "server", f"127.0.0.1:{unused.getsockname()[1]}", "--junit", junit
            )
        self.assertEqual(ElementTree.parse(junit).find("testsuite").get("errors"), "1")

    async def test_a_silent_server(self):
        async def ignore(reader, writer):
            with contextlib.suppress(OSError):
                await reader.read()
            writer.close()

        await self.served_by(ignore, "within 0.5 s", is_tls=False, timeout=0.5)

    async def test_a_server_without_tls_or_without_http(self):
        await self.served_by(answering(b"220 mail.example\r\n"), "no TLS connection", is_tls=False)
        await self.served_by(answering(b"\x1b[2J" + random.Random(1).randbytes(500) + b"\r\n\r\n"), "not HTTP")

    async def test_a_page_in_place_of_the_api(self):
        page = b"HTTP/1.1 201 Created\r\ncontent-type: application/json\r\ncontent-length: 3\r\n\r\n[1]"
        await self.served_by(answering(page), "lacks account")

    async def test_a_wrong_or_missing_pin(self):
        await self.expect(2, "not that of the address", "server", f"{NODE.authority}?pin={'A' * 43}")
        await self.expect(2, "add ?pin=", "server", NODE.authority)

    async def test_nonsense_in_place_of_welcome(self):
        nonsense = on("Welcome").become(Message("Raw", data=b"\x03\x02\xff\xff"))
        await self.behind(nonsense, 2, "no session on any carrier", "--timeout", 30)

    async def test_random_changes_of_frames_give_results(self):
        dice = random.Random(57)

        def garble(message, _):
            data = bytearray(message.raw)
            data[dice.randrange(1, len(data))] = dice.randrange(256)
            return [Message("Raw", data=bytes(data))]

        rule = on("Response|Opened|Event|Posted|Refused|Page").when(lambda *_: dice.random() < 0.3).then(garble)
        async with Relay(NODE, rule) as relay:
            # A changed number can leave a check waiting, so the run may also reach its limit.
            program = await start("server", relay.node.url, "6.4", "6.6", "--max-time", 5)
            output = (await asyncio.wait_for(program.communicate(), HANG_S))[0].decode()
        self.assertNotIn("Traceback", output)
        self.assertIn(program.returncode, (1, 2), output)

    async def test_json_of_another_form_fails_only_its_check(self):
        await self.behind(
            on_http("GET", "/v1/devices").change(json={"devices": 7}), 1, "FAILED  ROVE-7.5-", "7.5", "--timeout", 30
        )

    async def test_a_server_that_falls_silent_ends_the_run(self):
        output = await self.behind(on("Posted|Welcome").after("Post").drop(), 2, "rove-check: ", "6.4", "--timeout", 2)
        self.assertIn("within 2 s", output)
        self.assertNotIn("FAILED", output)

    async def test_a_server_that_limits_sign_ups_is_not_judged(self):
        limited = on("HttpRequest", path="/v1/sign-up").after("Welcome").bounce(http_error(429, "RateLimited"))
        output = await self.behind(limited, 2, "without rate limits", "6.4", "--timeout", 3)
        self.assertNotIn("FAILED", output)


class Results(Case):
    async def test_a_failure_names_its_requirement_and_shows_its_frames(self):
        junit = self.folder / "new" / "out.xml"
        options = ("rove-6.4-2", "--carrier", "quic", "--timeout", 30, "6.4-9", "--junit", junit)
        output = await self.behind(
            WRONG_REPEAT, 1, "ROVE-6.4-2 (conversations.md, binds server): A server MUST", *options
        )
        self.assertRegex(output, r"A <- conversation \d +Posted \{post_no: 1, seq: 3")
        self.assertNotRegex(output, r"(token|secret): [^…]")
        cases = {it.get("classname"): it.find("failure") for it in ElementTree.parse(junit).iter("testcase")}
        self.assertEqual(
            {name: it is not None for name, it in cases.items()}, {"ROVE-6.4-2": True, "ROVE-6.4-9": False}
        )

    async def test_a_known_failure_must_fail(self):
        known = self.folder / "known.txt"
        known.write_bytes("# ours\r\n6.4-2 QUIC  # repeats\r\n".encode("utf-16"))
        options = ("6.4-2", "--known-failing", known, "--timeout", 30, "--carrier")
        await self.behind(WRONG_REPEAT, 0, "1 known to fail", *options, "quic")
        await self.behind(WRONG_REPEAT, 1, "1 failed", *options, "websocket")
        await self.expect(1, "remove it from the known failures", "server", SERVER, *options, "quic")

    async def test_a_written_list_lets_the_same_run_pass(self):
        known, options = self.folder / "known.txt", ("6.4-2", "6.4-3", "6.4-5", "--skip", "6.4-5", "--timeout", 30)
        await self.behind(WRONG_REPEAT, 1, "ROVE-6.4-2", *options, "--carrier", "quic", "--write-failing", known)
        self.assertNotIn("6.4-5", known.read_text())
        await self.behind(WRONG_REPEAT, 0, "0 failed", *options, "--carrier", "quic", "--known-failing", known)

    async def test_a_run_that_examines_nothing_does_not_pass(self):
        await self.behind(on("Welcome").change(minor=0), 2, "nothing was examined", "12.1", "--timeout", 30)

    async def test_the_checks_of_backends_need_their_keys(self):
        keys = self.folder / "keys.txt"
        await self.expect(2, "need the API keys of two backends", "server", SERVER, "7.19")
        await self.expect(0, "checks are left out", "server", SERVER, "15.7", "--strict", "--timeout", 30)
        for content in (b"", "rove_key_x".encode("utf-16")):
            keys.write_bytes(content)
            await self.expect(2, "one a line, in UTF-8", "server", SERVER, "7.19", "--backend-keys", keys)
        keys.write_text("rove_key_wrong\r\n")
        await self.expect(1, "Unauthenticated", "server", SERVER, "7.19-1", "--backend-keys", keys, "--timeout", 30)

    async def test_a_missing_carrier_is_skipped_unless_it_is_demanded(self):
        def refuse(message, via):
            return [Message("Close", code="Unsupported")] if via.pipe.client.carrier == "websocket" else None

        rule, options = on("Welcome").then(refuse), ("6.4-2", "--timeout", 30)
        await self.behind(rule, 0, "2 ok, 0 failed, 1 skipped", *options)
        await self.behind(rule, 1, "--strict allows no skipped check", *options, "--strict")
        await self.behind(rule, 2, "no session on websocket", *options, "--carrier", "websocket", "--carrier", "quic")

    async def test_wrong_arguments_name_their_cause(self):
        await self.expect(2, "'99' is no section", "server", SERVER, "99")
        await self.expect(2, "is not HOST:PORT", "server", "rove://host:port")
        await self.expect(2, "malformed pin", "server", f"{SERVER},{SERVER}")
        await self.expect(2, "cannot read", "server", SERVER, "--known-failing", self.folder / "none")

    async def test_watch_prints_the_frames_of_a_client(self):
        key = self.folder / "relay.pem"
        watch = await start("watch", SERVER, "--key", key)
        try:
            url = (await asyncio.wait_for(watch.stdout.readuntil(b"?pin="), HANG_S)).split()[-1]
            url = (url + await watch.stdout.readline()).decode().strip()
            await self.expect(0, "1 ok", "server", url, "6.4-3", "--timeout", 30)
            await http.fetch(address.parse(url)[0], http.request("GET", "/the-end"))
            output = (await asyncio.wait_for(watch.stdout.readuntil(b"/the-end"), HANG_S)).decode()
        finally:
            watch.terminate()
            await watch.communicate()
        self.assertRegex(output, r"quic \d+ <- conversation 1 Refused \{post_no: 3, code: Gap")
        self.assertEqual(watch.returncode, 0)
        self.assertIn(own_certificate(stored_key(key)).pin, url)


class BadAdapters(Case):
    async def test_a_missing_a_babbling_and_a_silent_adapter(self):
        command = ("client", "--server", SERVER, "6.2-1")
        await self.expect(2, "cannot run the adapter", *command, "--", self.folder / "none")
        await self.expect(2, "wrote a line", *command, "--timeout", 30, "--", "cat")
        await self.expect(2, "the adapter does not work", *command, "--timeout", 3, "--", "sleep", "100")

    async def test_a_signal_ends_the_adapter_too(self):
        # Under nohup, rove-check would inherit that the signal is ignored.
        self.addCleanup(signal.signal, signal.SIGHUP, signal.signal(signal.SIGHUP, signal.SIG_DFL))
        ids = self.folder / "id"
        os.mkfifo(ids)
        program = await start(
            "client", "--server", SERVER, "--timeout", 60, "--", "sh", "-c", f"echo $$ >{ids}; exec sleep 100"
        )
        adapter = int(await asyncio.to_thread(ids.read_text))
        program.send_signal(signal.SIGHUP)
        self.assertIn(b"interrupted", (await asyncio.wait_for(program.communicate(), HANG_S))[0])
        self.assertRaises(ProcessLookupError, os.kill, adapter, 0)
