"""Tests the link and the statistics of the roaming benchmark. They need no root."""

import socket
import struct
import tempfile
import unittest
from pathlib import Path

from lane import Message, longest_silence
from link import PACKED_ACCESSES, PACKED_SERVER, TCP, UDP, Link, Shape
from results import Results, percentile


def checksum(data: bytes) -> int:
    total = sum(struct.unpack(f"!{len(data) // 2}H", data))
    while total > 0xFFFF:
        total = (total & 0xFFFF) + (total >> 16)
    return ~total & 0xFFFF


def packet(protocol: int, source: bytes, destination: bytes, ports: tuple[int, int], size: int = 1000) -> bytes:
    header = bytearray(struct.pack("!BxH4xBB2x4s4s", 0x45, size, 64, protocol, source, destination))
    struct.pack_into("!H", header, 10, checksum(header))
    body = bytearray(struct.pack("!HH", *ports).ljust(20, b"\0").ljust(size - 20, b"x"))
    pseudo = source + destination + struct.pack("!HH", protocol, len(body))
    struct.pack_into("!H", body, 16 if protocol == TCP else 6, checksum(pseudo + body))
    return bytes(header + body)


def request(protocol: int = UDP, access: int = 0) -> bytes:
    return packet(protocol, PACKED_ACCESSES[access], PACKED_SERVER, (40_000, 7000))


def answer(seen: bytes) -> bytes:
    return packet(seen[9], PACKED_SERVER, seen[12:16], (7000, int.from_bytes(seen[20:22], "big")))


class LinkTest(unittest.TestCase):
    def test_the_nat_rewrites_both_directions_with_valid_checksums(self):
        for protocol in (TCP, UDP):
            link = Link(1, Shape(), "1")
            seen = link.reach_server(request(protocol), 0, 0)
            self.assertEqual(seen, packet(protocol, link.public[0], PACKED_SERVER, (1024, 7000)))
            expected = packet(protocol, PACKED_SERVER, PACKED_ACCESSES[0], (7000, 40_000))
            self.assertEqual(link.leave_server(answer(seen), 0)[1], expected)

    def test_a_forgotten_mapping_drops_answers_and_returns_with_another_port(self):
        link = Link(1, Shape(), "1")
        old = link.reach_server(request(TCP), 0, 0)
        link.forget()
        new = link.reach_server(request(TCP), 0, 0)
        self.assertIsNone(link.leave_server(answer(old), 0))
        self.assertIsNotNone(link.leave_server(answer(new), 0))

    def test_only_an_unused_mapping_of_its_protocol_times_out(self):
        link = Link(1, Shape(udp_mapping=10), "1")
        udp, tcp = (answer(link.reach_server(request(protocol), 0, 0)) for protocol in (UDP, TCP))
        self.assertEqual([link.leave_server(udp, at) is not None for at in (9, 18, 29)], [True, True, False])
        self.assertIsNotNone(link.leave_server(tcp, 29))

    def test_a_cut_silences_only_the_present_connections(self):
        link = Link(1, Shape(), "1")
        old = link.reach_server(request(UDP), 0, 0)
        link.cut()
        self.assertIsNone(link.reach_server(request(UDP), 0, 0))
        self.assertIsNone(link.leave_server(answer(old), 0))
        self.assertIsNotNone(link.leave_server(answer(link.reach_server(request(TCP), 0, 0)), 0))

    def test_a_switch_loses_what_belongs_to_the_old_access(self):
        link = Link(1, Shape(), "1")
        old = link.reach_server(request(), 0, 0)
        link.switch()
        self.assertIsNone(link.reach_server(request(), 0, 0))
        self.assertIsNone(link.reach_device(answer(old), 0))
        self.assertIsNone(link.leave_device(request(), 1, 0))
        self.assertNotEqual(link.reach_server(request(access=1), 1, 0)[12:16], old[12:16])

    def test_packets_wait_for_the_rate_until_the_queue_is_full(self):
        link = Link(1, Shape(round_trip=2, rate_up=8000, queue=2), "1")
        self.assertEqual([link.leave_device(request(), 0, 0) for _ in range(4)], [2, 3, 4, None])

    def test_a_seed_loses_the_same_packets_of_tcp_and_udp(self):
        def lost(protocol, seed):
            link, sent = Link(1, Shape(loss=0.2), seed), request(protocol)
            return [at for at in range(2000) if link.leave_device(sent, 0, at) is None]

        self.assertEqual(lost(TCP, "1"), lost(UDP, "1"))
        self.assertNotEqual(lost(TCP, "1"), lost(TCP, "2"))
        self.assertAlmostEqual(len(lost(TCP, "1")), 400, delta=50)

    def test_packets_for_other_hosts_are_dropped_and_not_counted(self):
        link = Link(1, Shape(), "1")
        other = packet(UDP, PACKED_ACCESSES[0], socket.inet_aton("192.0.2.1"), (40_000, 53))
        self.assertIsNone(link.leave_device(other, 0, 0))
        self.assertEqual(link.traffic.packets, 0)


class StatisticsTest(unittest.TestCase):
    def test_silence_counts_only_while_a_message_waits_and_a_path_exists(self):
        messages = [Message(False, 0, 1), Message(False, 10, 17), Message(False, 11, 18), Message(True, 12, 13)]
        self.assertEqual(longest_silence(messages, 0), 7)
        self.assertEqual(longest_silence(messages, 14), 3)

    def test_p99_of_few_values_is_the_largest(self):
        self.assertEqual([percentile(range(1, count + 1), 0.99) for count in (1, 99, 200)], [1, 99, 198])

    def test_merged_results_pool_their_samples_and_counts(self):
        results, merged = Results(), Results()
        results.rows["idle", "rove"].add_times("delivery", [0.025])
        results.rows["idle", "rove"].counts["lost"] += 1
        with tempfile.TemporaryDirectory() as directory:
            file = Path(directory, "roaming.json")
            file.write_text(results.to_json())
            merged.merge(file)
            merged.merge(file)
        row = merged.rows["idle", "rove"]
        self.assertEqual((row.samples["delivery"], row.counts["lost"]), ([25, 25], 2))


if __name__ == "__main__":
    unittest.main()
