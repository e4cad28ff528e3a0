"""Examines servers and clients of rove/1 from outside. It shares no code with Rove."""
