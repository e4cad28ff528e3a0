"""The facts of the Python API. A child process imports the package of the wheel, and inspects it."""

import dis
import enum
import importlib
import inspect
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from facts import Argument, Texts, call, requires

# Special methods that let an app use a class in a statement.
SPECIAL = ("__aenter__", "__aexit__", "__aiter__", "__anext__", "__enter__", "__exit__", "__iter__", "__getitem__")


def annotation(value: Any) -> str:
    return "unspecified" if value is inspect.Signature.empty else str(value).replace("typing.", "").strip("'")


def function(subject: str, kind: str, value: Any) -> Iterator[str]:
    signature = inspect.signature(value)
    is_async = inspect.iscoroutinefunction(value) or inspect.isasyncgenfunction(value)
    yield f"{subject}: is {'async ' if is_async else ''}{kind} -> {annotation(signature.return_annotation)}"
    arguments = []
    for it in signature.parameters.values():
        # A bare object marks a default that the function computes, and has an address in its repr.
        default = "" if it.default is it.empty else "computed" if type(it.default) is object else repr(it.default)
        if it.kind in (it.VAR_POSITIONAL, it.VAR_KEYWORD):
            default = "empty"
        if it.name != "self":
            keyword = " (keyword only)" if it.kind is it.KEYWORD_ONLY else ""
            arguments.append(Argument(it.name, annotation(it.annotation) + keyword, default))
    yield from call(subject, arguments)


def class_(subject: str, value: type, package: Any) -> Iterator[str]:
    yield f"{subject}: is class"
    for parent in value.__mro__[1:]:
        if parent in (Exception, enum.Enum) or (parent.__name__ in package.__all__ and parent.__name__ != subject):
            yield f"{subject}: extends {parent.__name__}"
    if issubclass(value, enum.Enum):
        yield from (f"{subject}.{name}: is case {case.value}" for name, case in value.__members__.items())
        return
    # The members of a public parent are recorded there.
    hidden = (parent for parent in value.__mro__[1:] if parent.__name__ not in package.__all__)
    own = [value, *(parent for parent in hidden if parent.__module__.startswith(package.__name__))]
    methods = []
    for name in {name for parent in own for name in vars(parent)}:
        member, static = getattr(value, name), inspect.getattr_static(value, name)
        if name == "__init__" and inspect.isfunction(member):
            stored = (it.argval for it in dis.get_instructions(member) if it.opname == "STORE_ATTR")
            fields = [field for field in stored if field in inspect.signature(member).parameters]
            yield from (f"{subject}.{field}: is field" for field in fields)
            if fields:
                yield from function(f"{subject}.__init__", "method", member)
        elif name.startswith("_") and name not in SPECIAL:
            continue
        elif inspect.isclass(member):
            yield from class_(f"{subject}.{name}", member, package)
        elif callable(member):
            is_static = isinstance(static, (classmethod, staticmethod))
            yield from function(f"{subject}.{name}", "static method" if is_static else "method", member)
            methods.append(name)
        else:
            yield f"{subject}.{name}: is attribute"
    # UniFFI writes a class `…Impl` for each class that apps implement.
    if hasattr(sys.modules[value.__module__], f"{subject}Impl"):
        yield requires(subject, methods)


def inspected() -> Iterator[str]:
    package = importlib.import_module("rove")
    for name in package.__all__:
        value = getattr(package, name)
        yield from class_(name, value, package) if inspect.isclass(value) else function(name, "function", value)


def python(texts: Texts, library: Path) -> set[str]:
    """Returns the facts of a package with these Python files and this native library."""
    with tempfile.TemporaryDirectory() as folder:
        for name, text in texts.items():
            Path(folder, name).parent.mkdir(parents=True, exist_ok=True)
            Path(folder, name).write_text(text, encoding="utf-8")
        Path(folder, "rove", library.name).symlink_to(library)
        return set(subprocess.check_output([sys.executable, "-B", __file__, folder], encoding="utf-8").splitlines())


if __name__ == "__main__":
    sys.path.insert(0, sys.argv[1])
    print("\n".join(inspected()))
