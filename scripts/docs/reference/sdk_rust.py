"""Finds the name in `rove-client` of a call or a type of the other SDKs."""

import re
from functools import cache

from outline import blocks
from pages import ROOT, IncompleteError, read

# Everything else has the same name in Rust, or none. Rust's `Progress` is not that of TypeScript.
OTHER_NAMES = {
    "Account": "AccountInfo",
    "Cancelled": "Cancel",
    "Client::conversation": "Client::open_conversation",
    "Client::devices": "Client::device_details",
    "Client::export_account": "Client::export",
    "Client::has_marks": "has_marks",
    "Client::parse_search": "TypedSearch::parse",
    "Client::parse_search_date": "SearchDate::parse",
    "Client::reset_encryption_with_id_token": "Client::reset_encryption_with",
    "Client::reset_encryption_with_password": "Client::reset_encryption_with",
    "Client::spans": "spans",
    "Client::user_id": "Client::own_user_id",
    "ComposerCore": "Composer",
    "ConnectionStatus": "ConnectionState",
    "Conversation::change_members": "Client::change_members",
    "Conversation::members": "Client::details",
    "Conversation::position_at": "Conversation::seq_at",
    "Conversation::send": "Conversation::post_with",
    "Conversation::send_data": "Conversation::post_data",
    "ConversationOptions": "ConversationQuery",
    "ConversationSettings": "Settings",
    "Device": "DeviceDetails",
    "EncryptionNoticeKind": "EncryptionNotice",
    "FoundMessage": "Found",
    "HistorySearchOptions": "SearchQuery",
    "ItemKind": "Content",
    "LinkDetails": "JoinLink",
    "MemberPage": "ConversationDetails",
    "MessageFile": "FileInfo",
    "PartialSearch": "Partial",
    "Post": "PostHandle",
    "Post::posted": "PostHandle::outcome",
    "Presence": "PresenceInfo",
    "Progress": "",
    "RoveError": "Error",
    "SearchOptions": "Wanted",
    "SendOptions": "PostOptions",
    "TextPart": "Part",
    "TextSpan": "Span",
    "Upload": "Progress",
    "reset_password": "Client::reset_password",
    "obstacle_of": "Error::obstacle",
    "outage_of": "Error::outage",
    **{f"Conversation::set_{it}": "Conversation::change_settings" for it in ("title", "topic", "right", "keep")},
    **{f"{it}Feed": "Feed" for it in ("Conversation", "Message", "People", "Timeline", "Unread")},
    **{f"{it}Change": "Change" for it in ("Conversation", "Message", "People", "Timeline", "Unread")},
}


@cache
def public_names() -> set[str]:
    used = "".join(re.findall(r"(?ms)^pub use .*?;", read("client-lib/src/lib.rs")))
    names = set(re.findall(r"(\w+)[,;}]", used))
    names.update(
        f"registry::{name}" for name in re.findall(r"(?m)^    (\w+)\(u\d+\) \{", read("protocol/src/registry.rs"))
    )
    for folder in ("client-lib/src", "client-lib/core/src"):
        # The core has another `Client`, which is not exported.
        private = ("Client", "Conversation", "Feed", "Phone") if "core" in folder else ()
        for block in (block for file in (ROOT / folder).rglob("*.rs") for block in blocks(read(file))):
            owner = re.match(r"(impl(?:<.*?>)?|pub trait) (\w+)", block.head)
            if owner and owner[2] in names and owner[2] not in private:
                start = "" if owner[1] == "pub trait" else "pub "
                methods = re.findall(rf"(?m)^    {start}(?:async |const )?fn (\w+)", block.body)
                names.update(f"{owner[2]}::{method}" for method in methods)
    if gone := set(OTHER_NAMES.values()) - names - {""}:
        raise IncompleteError(f"rove-client does not have {sorted(gone)}. Correct them in {__file__}.")
    return names


def name(owner: str, member: str = "") -> str:
    """Returns nothing if Rust has no such item."""
    suffix = f"::{member}" if member else ""
    path = OTHER_NAMES.get(owner + suffix, OTHER_NAMES.get(owner, owner) + suffix)
    return next((it for it in (path, f"registry::{path}") if it in public_names()), "")
