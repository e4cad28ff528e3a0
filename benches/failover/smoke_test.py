"""`smoke_test.py BIN_DIR` runs the benchmark briefly on real nodes of Rove. It needs root.

It checks only minimums, which the faults and the delays set on every machine.
"""

import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
BIN_DIR = sys.argv.pop(1)


def measure(*arguments: str) -> Any:
    with tempfile.TemporaryDirectory() as out:
        command = [sys.executable, "-B", HERE / "main.py", "--systems=rove", "--bin-dir", BIN_DIR, "--out", out]
        subprocess.run([*command, *arguments], env={**os.environ, "PYTHONPATH": HERE.parent / "roaming"}, check=True)
        return json.loads((Path(out) / "failover.json").read_text())


class SmokeTest(unittest.TestCase):
    def test_a_leader_that_is_cut_off_causes_a_gap_in_each_round(self) -> None:
        (row,) = measure("--faults=cut", "--rounds=2", "--cap=60", "--regions=")["rows"]
        for client in ("healthy", "sick"):
            gaps = row["series"][client]["gaps"]
            self.assertEqual(len(gaps), 2)
            # No election ends sooner. Without a fault, a gap has 50 ms.
            self.assertGreater(min(gaps), 0.1)

    def test_a_post_crosses_the_delayed_links(self) -> None:
        round_trips = {(0, 1): 0.02, (0, 2): 0.03, (1, 2): 0.04}
        places = measure("--faults=", "--rounds=2", "--regions=20/30/40")["regions"]["20/30/40"]
        self.assertEqual({place["node"] for place in places}, {0, 1, 2})
        for place in places:
            nearest = min(time for link, time in round_trips.items() if place["leader"] in link)
            to_leader = round_trips.get(tuple(sorted((place["node"], place["leader"]))), 0)
            self.assertGreater(place["floor"], max(nearest, to_leader))
            self.assertGreater(min(place["times"]), max(nearest, to_leader))


if __name__ == "__main__":
    unittest.main()
