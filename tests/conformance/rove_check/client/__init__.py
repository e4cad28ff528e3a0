"""The checks of clients. Each module of `checks` has those of some sections."""
