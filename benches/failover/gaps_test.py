"""Tests when service counts as returned, and the words for the rounds."""

import unittest

from gaps import Gaps, Series

CAP = 15


def served(*spans: tuple[int, int]) -> Gaps:
    """Returns the gaps after a fault at 0 s, with eight acknowledgements a second in these spans."""
    gaps = Gaps(0)
    for begin, end in spans:
        for eighth in range(begin * 8, end * 8 + 1):
            gaps.acknowledged(eighth / 8)
    return gaps


class GapsTest(unittest.TestCase):
    def test_the_time_before_the_fault_does_not_count(self) -> None:
        self.assertEqual(served((-9, -5), (3, 6)).longest, 3)

    def test_a_later_gap_counts_and_delays_the_end(self) -> None:
        gaps = served((1, 2), (6, 7))
        self.assertEqual((gaps.longest, gaps.is_steady(7)), (4, False))
        self.assertTrue(served((1, 2), (6, 8)).is_steady(8))

    def test_service_that_has_stopped_is_not_steady(self) -> None:
        gaps = served((0, 5))
        self.assertEqual((gaps.is_steady(6), gaps.is_late(14, CAP), gaps.is_late(16, CAP)), (False, False, True))

    def test_service_that_returns_before_the_cap_may_become_steady_after_it(self) -> None:
        self.assertFalse(served((14, 16)).is_late(16, CAP))

    def test_service_that_comes_and_goes_has_not_returned(self) -> None:
        self.assertTrue(served(*((at, at + 1) for at in range(0, 18, 2))).is_late(17, CAP))


class SeriesTest(unittest.TestCase):
    def test_a_round_without_a_return_is_the_worst(self) -> None:
        self.assertEqual(Series([0.3, 1.2, 0.2]).words(3), "300/1,200")
        self.assertEqual(Series([0.3, None, 0.2]).words(3), "300/did not return (no return in 1 of 3 rounds)")

    def test_missing_rounds_are_named(self) -> None:
        self.assertEqual(Series([0.3]).words(20), "300/300 (only 1 of 20 rounds)")
        self.assertEqual(Series([None] * 3).words(20), "did not return in 3 of 3 rounds; stopped")

    def test_only_three_failures_in_a_row_end_a_series(self) -> None:
        self.assertFalse(Series([None, None]).is_given_up())
        self.assertFalse(Series([None, 0.3, None, None]).is_given_up())
        self.assertTrue(Series([0.3, None, None, None]).is_given_up())


if __name__ == "__main__":
    unittest.main()
