"""Examines servers and clients of rove/1 from outside. It shares no code with Rove."""

__version__ = "0.2.0"
