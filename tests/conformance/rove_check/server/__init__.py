"""The checks of servers. Each module of `checks` has those of some sections."""
