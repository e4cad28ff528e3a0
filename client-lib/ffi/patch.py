"""Corrects and extends the code that UniFFI 0.33 generates: `patch.py python|kotlin|swift FROM TO`.

Each replacement expects a certain number of matches. Any other number is an error: UniFFI has
changed, and this file must be adapted.
"""

import ast
import inspect
import pathlib
import re
import sys


class Code:
    def __init__(self, text: str) -> None:
        self.text = text

    def replace(self, pattern: str, by: str, count: int = 1) -> None:
        self.text, found = re.subn(pattern, by, self.text, flags=re.MULTILINE)
        if found != count:
            sys.exit(f"UniFFI has changed: {found} matches instead of {count}; adapt patch.py\n{pattern}")

    def complete(self, old: str, new: str) -> None:
        """Replaces code that occurs exactly once."""
        self.replace(re.escape(old), new.replace("\\", r"\\"))

    def names(self, error, value, function) -> None:
        """Writes the names in comments as the language does.

        The comments come from Rust, for example `ErrorCode::NameTaken` and `read_notification`.
        `error` converts the name of an error, `value` that of an enum's value, and `function` that
        of a function or field.
        """

        def member(match: re.Match) -> str:
            owner, name = match[1], match[2]
            if owner == "RoveError":
                return f"`{error(name)}`"
            return f"`{owner}.{value(name) if name[0].isupper() else function(name)}`"

        self.text = re.sub(r"\[`([\w:]+)`\]", r"`\1`", self.text)
        self.text = re.sub(r"`(\w+)::(\w+)`", member, self.text)
        self.text = re.sub(r"(?<=`)[a-z]+(_[a-z]+)+(?=`)", lambda match: function(match[0]), self.text)


def capitals(name: str) -> str:
    """`NameTaken` -> `NAME_TAKEN`"""
    return re.sub(r"(?<=[a-z])(?=[A-Z])", "_", name).upper()


def camel(name: str) -> str:
    """`NameTaken` or `name_taken` -> `nameTaken`"""
    name = re.sub(r"_([a-z])", lambda match: match[1].upper(), name)
    return name[0].lower() + name[1:]


def documented_fields() -> dict:
    """Returns the comments of the fields of each record. UniFFI omits them in Python."""
    fields = {}
    for path in pathlib.Path(__file__).parent.glob("src/*.rs"):
        source = path.read_text(encoding="utf-8")
        for record in re.finditer(r"uniffi::Record\)\]\npub struct (\w+) {\n((?:.*\n)*?)}\n", source):
            for field in re.finditer(r"((?:    ///.*\n)*)(?:    #\[.*\n)*    pub (\w+): ", record[2]):
                fields[record[1], field[2]] = re.sub(r"^    /// ?", "", field[1], flags=re.MULTILINE)
    definitions = pathlib.Path(__file__).parent.joinpath("../sdk/types.rove").read_text(encoding="utf-8")
    definitions = re.sub(r"    /// web: .*\n|(?<=/// )native: ", "", definitions)
    for record in re.finditer(r"record (\w+).*\n((?:(?:web|native): record .*\n|    .*\n)*)", definitions):
        for field in re.finditer(r"^((?:    ///.*\n)+)    (\w+)[:/].*\n(?!    native: none)", record[2], re.MULTILINE):
            fields[record[1], field[2]] = re.sub(r"^    /// ?", "", field[1], flags=re.MULTILINE)
    return fields


def explain_members(code: Code) -> None:
    """Lists fields and values in the documentation of their class, because `help()` shows no other."""
    fields = documented_fields()
    classes = [node for node in ast.parse(code.text).body if isinstance(node, ast.ClassDef) and ast.get_docstring(node)]
    errors = {node.name: node for node in classes if any(isinstance(inner, ast.ClassDef) for inner in node.body)}
    lines = code.text.split("\n")
    for node in reversed(classes):
        members = []
        if [ast.unparse(base) for base in node.bases] == ["enum.Enum"]:
            # Each value is followed by its documentation.
            for value, doc in zip(node.body, [*node.body[1:], None]):
                if isinstance(value, ast.Assign):
                    is_text = isinstance(doc, ast.Expr) and isinstance(doc.value, ast.Constant)
                    members.append((ast.unparse(value.targets[0]), doc.value.value if is_text else ""))
        elif node.name in errors and node is not errors[node.name]:
            for inner in errors[node.name].body:
                if isinstance(inner, ast.ClassDef):
                    members.append((inner.name, ast.get_docstring(inner) or ""))
        elif node.decorator_list and not node.bases:
            init = next(inner for inner in node.body if isinstance(inner, ast.FunctionDef) and inner.name == "__init__")
            # Python's keywords have a `_` in front, such as `_from`.
            for field in init.args.kwonlyargs:
                kind = re.sub(r"typing\.Optional\[(.+)\]", r"\1 or None", ast.unparse(field.annotation))
                kind = re.sub(r"typing\.List\[(.+)\]", r"list of \1", kind)
                kind = re.sub(r"typing\.Union\[(.+), (.+)\]", r"\1 or \2", kind)
                members.append((f"{field.arg}: {kind}", fields.pop((node.name, field.arg.lstrip("_")), "")))
        added = [""] if members else []
        for name, doc in members:
            added += [f"    {name}", *(f"        {line}" for line in inspect.cleandoc(doc).split("\n") if line)]
        # The last line of the documentation has only the quotes.
        end = node.body[0].end_lineno - 1
        lines[end:end] = added
    if fields:
        sys.exit(f"UniFFI has changed: no class has the fields {sorted(fields)}; adapt patch.py")
    code.text = "\n".join(lines)


def python(code: Code) -> None:
    # The default of an optional argument is `None`, but `help()` would show an object without a
    # name.
    optional = r"typing\.Union\[object, (typing\.Optional\[\w+\])\] = _DEFAULT"
    code.replace(optional, r"\1 = None", len(re.findall(optional, code.text)))
    optional = r"(:typing\.Optional\[\w+\]) = _DEFAULT"
    code.replace(optional, r"\1 = None", max(1, len(re.findall(optional, code.text))))
    # A comparison of a record with `None` would raise an error.
    equal = r"(    def __eq__\(self, other\):\n)(        if self\.)"
    guarded = r"\1        if not isinstance(other, type(self)):\n            return NotImplemented\n\2"
    code.replace(equal, guarded, len(re.findall(equal, code.text)))
    # The path of a store may be a `pathlib.Path`.
    code.complete("*, store:str,", "*, store:typing.Union[str, os.PathLike],")
    code.complete("        self.store = store\n", "        self.store = os.fspath(store)\n")
    # The same applies to the path of a file to send or to save.
    code.replace(r"\bpath: str\b", "path: typing.Union[str, os.PathLike]", 3)
    code.replace(r"^( +)(_UniffiFfiConverterString\.check_lower\(path\))", r"\1path = os.fspath(path)\n\1\2", 2)
    explain_members(code)
    code.names("RoveError.{}".format, capitals, str)
    # Makes feeds asynchronous iterators, and clients asynchronous context managers.
    imports = "from ._lists import Closes, Items, Lists\nfrom ._users import LogsInUsers\n"
    code.complete("import asyncio\n", f"import asyncio\n{imports}")
    inherited = {"ConversationFeed": "Lists[ConversationSummary]", "TimelineFeed": "Lists[TimelineItem]", "PeopleFeed": "Lists[Person]"}
    inherited.update(UnreadFeed="Lists[TotalUnread]", MessageFeed="Lists[WatchedMessage]", Signals="Items[Signal]")
    inherited.update(StreamedFeed="Lists[StreamedMessage]")
    for name, base in {**inherited, "Client": "Closes, LogsInUsers"}.items():
        code.complete(f"class {name}({name}Protocol):", f"class {name}({name}Protocol, {base}):")
    # If a call is cancelled when its result is ready, UniFFI drops the result without freeing it.
    # A client that the call has opened would keep its store locked until the process ends.
    code.complete(
        "    finally:\n        ffi_free(rust_future)\n",
        "    except asyncio.CancelledError:\n"
        "        with contextlib.suppress(Exception):\n"
        "            lift_func(_uniffi_rust_call_with_error(error_ffi_converter, ffi_complete, rust_future))\n"
        "        raise\n"
        "    finally:\n        ffi_free(rust_future)\n",
    )
    # A callback of the app can also raise exceptions that are not an `Exception`, such as
    # `CancelledError`.
    for last in ["return write_return_value(make_call())", "    call_status.error_buf = lower_error(e)"]:
        code.complete(f"        {last}\n    except Exception as e:\n", f"        {last}\n    except BaseException as e:\n")


def kotlin(code: Code) -> None:
    code.names("RoveException.{}".format, capitals, camel)
    # See kotlin/src/Loading.kt.
    code.replace(r"(Native\.register\(UniffiLib::(?:.*\n)+?)(    }$)", r"\1        onLibraryLoaded()\n\2")
    # Only the class itself uses this field.
    fence = "public var reachabilityFenceWorkaround"
    code.replace(fence, fence.replace("public", "private"), max(1, code.text.count(fence)))
    # A cancelled call must free its result, as in Python.
    code.complete(
        "    } finally {\n        freeFunc(rustFuture)\n    }\n",
        "    } catch (cancelled: kotlinx.coroutines.CancellationException) {\n"
        "        try {\n"
        "            val answer = liftFunc(uniffiRustCallWithError(errorHandler, { status -> completeFunc(rustFuture, status) }))\n"
        "            (answer as? AutoCloseable)?.close()\n"
        "        } catch (_: Exception) {\n"
        "            // There was no result yet.\n"
        "        }\n"
        "        throw cancelled\n"
        "    } finally {\n        freeFunc(rustFuture)\n    }\n",
    )


def swift(code: Code) -> None:
    code.names(lambda name: f"RoveError.{camel(name)}", camel, camel)
    # When a task is cancelled, its calls that only wait fail with a `CancellationError`. Otherwise
    # the task of a closed screen would continue until the next message. All other calls complete,
    # so that a message in progress is sent.
    waits = ["next", "stateAfter", "presenceAfter", "connected", "synced", "posted", "outdated"]
    waits += ["preview", "readFile", "saveFile", "picture", "avatar"]
    feeds = 7
    # Matches the rest of the function, up to the `}` at the start of a line. Each feed has a
    # `next`.
    code.replace(
        rf"(^open func (?:{'|'.join(waits)})\(.*async (?:(?!^}}).*\n)*? +freeFunc: ffi_rove_ffi_rust_future_)free(_\w+),",
        r"\1free\2,\n            cancelFunc: { ffi_rove_ffi_rust_future_cancel\2($0) },",
        len(waits) - 1 + feeds,
    )
    code.replace(
        r"^    freeFunc: \(UInt64\) -> \(\),\n", r"\g<0>    cancelFunc: (@Sendable (UInt64) -> Void)? = nil,\n"
    )
    code.replace(
        r"await (withUnsafeContinuation {(?:.*\n)*?        })",
        r"await withTaskCancellationHandler {\n            await \1\n        } onCancel: {\n"
        r"            cancelFunc?(rustFuture)\n        }",
    )
    code.complete('fatalError("Cancellation not supported yet")', "throw CancellationError()")

    # An app may ignore the result of `send` and of other calls that have an effect.
    results = r"^open func .*async throws  -> (Bool|Cancelled|Int64|Post)  {"
    code.replace(results, r"@discardableResult\n\g<0>", len(re.findall(results, code.text, re.MULTILINE)))

    # Makes error cases start with a lower-case letter, as is usual in Swift. Each case is declared,
    # read and written.
    cases = re.findall(r"^    case ([A-Z]\w+)\(", code.text, flags=re.MULTILINE)
    for case in set(cases):
        small = case[0].lower() + case[1:]
        code.replace(rf"^    case {case}\(", f"    case `{small}`(", cases.count(case))
        code.replace(rf"(return |case let )\.{case}\(", rf"\1.{small}(", 2 * cases.count(case))

    # UniFFI generates a property `handle`. Swift does not allow it beside the function
    # `Client.handle`.
    classes = len(re.findall(r"^open class ", code.text, flags=re.MULTILINE))
    uses = r"fileprivate let |\(unsafeFromHandle handle: UInt64\) {\n +self\.|self\.(?=handle(,| = 0))|if |_fn_free_\w+\("
    code.replace(rf"({uses})handle\b", r"\1rustHandle", 6 * classes)


def main(language: str, source: str, target: str) -> None:
    with open(source, encoding="utf-8") as file:
        code = Code(file.read())
    # Removes the comment at the start of the generated file.
    code.replace(r"\A((//|#).*\n)+", "")
    {"python": python, "kotlin": kotlin, "swift": swift}[language](code)
    with open(target, "w", encoding="utf-8") as file:
        file.write(code.text)


main(*sys.argv[1:])
