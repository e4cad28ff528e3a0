"""The three carriers of rove/1, behind one interface: see `link`."""
