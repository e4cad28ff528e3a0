"""Importing this package registers the checks of all its modules in `stage.SUITE`."""

import importlib
import pkgutil

for _module in pkgutil.iter_modules(__path__):
    importlib.import_module(f"{__name__}.{_module.name}")
