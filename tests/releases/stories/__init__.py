"""Stories that released programs play together with the present ones; see `released.py`."""
