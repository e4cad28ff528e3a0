//! The methods of requests, with one row for each.
//!
//! A row defines the constant of [`Method`], the variant of
//! [`MethodCall`](crate::message::MethodCall), the types of the request and its result, the words of
//! a client's errors, and the tables of `spec/`.

use std::fmt;

use super::ErrorCode;

/// Calls a macro with the rows of all methods, after the tokens `$first`. A row is:
///
/// ```text
/// /// The meaning, for spec/registry.toml.
/// Name = number (Body) -> Result {
///     minor 5, "what the request does", like Other;
///     ErrorCode => "why the server refuses it",
/// }
/// ```
///
/// - `[Body]` is a body that other methods have too. `message::Name` then wraps it.
/// - `minor` is the first minor version that has the method.
/// - Only a method whose errors reach an app needs the texts. `like` takes the reasons of another.
#[doc(hidden)]
#[macro_export]
macro_rules! for_each_method {
    ($($call:ident)::+ $(, $first:tt)*) => {
        $($call)::+! {
            $($first)*
            /// Returns the direct conversation with an account. Creates it if there is none.
            CreateDirect = 0x01 (CreateDirect) -> ConversationInfo {
                minor 0, "opening the direct conversation";
                InvalidArgument => "an account cannot chat with itself; use a group for notes",
                NotFound => "there is no such account",
            }
            /// Creates a group. A repeated request returns the same group.
            CreateGroup = 0x02 (CreateGroup) -> ConversationInfo {
                minor 0, "creating the group";
                NotFound => "there is no such account",
                InvalidArgument => "name each account only once; the creator is a member anyway",
                LimitExceeded => "the group would be too large, or too many strangers are invited at once",
            }
            /// Adds members to a group, removes them, and changes their roles.
            ChangeMembers = 0x03 (ChangeMembers) -> ConversationInfo {
                minor 0, "changing the members";
                NotFound => "there is no such conversation or account",
                InvalidArgument => "only groups can change, and each account may be named only once",
                Forbidden => "admins may add and remove members, only owners may change admins and owners, \
                    and a group needs an owner",
                LimitExceeded => "the group would be too large, or too many strangers are invited at once",
            }
            /// Returns a conversation and a page of its members.
            GetConversation = 0x04 (GetConversation) -> ConversationInfo {
                minor 0, "loading the conversation";
                NotFound => "there is no conversation with this id, or this account was never a member",
            }
            /// Finds accounts by handle.
            FindAccounts = 0x05 (FindAccounts) -> Accounts { minor 0, "finding the account"; }
            /// Finds accounts by id.
            GetAccounts = 0x06 (GetAccounts) -> Accounts { minor 0, "loading the account"; }
            /// Replaces the set of accounts whose presence the session receives.
            Watch = 0x07 (Watch) -> () { minor 0; }
            /// Changes settings of a conversation, such as its title, its rights or its pins.
            ChangeSettings = 0x08 (ChangeSettings) -> () {
                minor 2, "changing the settings";
                Forbidden => "this account may not change this setting; ask an admin",
                NotFound => "there is no such conversation or message",
                InvalidArgument => "a value is invalid, the message cannot be pinned, or only groups have this setting",
                LimitExceeded => "there are too many pins or settings; remove one first",
            }
            /// Sets the account's preferences for a conversation, such as muting it.
            SetPreferences = 0x09 (SetPreferences) -> () { minor 2; }
            /// Sets the display name or the status of the account.
            SetProfile = 0x0a (SetProfile) -> () {
                minor 2, "changing the profile";
                InvalidArgument => "line breaks and control characters are not allowed",
            }
            /// Joins a group with the secret of its link, or asks to join.
            Join = 0x0b (Join) -> Joined {
                minor 2, "joining the group";
                NotFound => "the link is wrong, revoked or for another server; ask for a new one",
                Forbidden => "the link has ended or is used up; ask for a new one",
                LimitExceeded => "too many accounts wait for approval; try again later",
            }
            /// Registers the push service and the address of the device.
            RegisterPush = 0x0c (RegisterPush) -> PushRegistered {
                minor 2, "changing the push registration";
                Unsupported => "the server is not configured for this push service or this app",
                InvalidArgument => "the token, the URL or a key is invalid",
            }
            /// Accepts or declines a request for a direct conversation, or an invitation to a group.
            AnswerRequest = 0x0d (AnswerRequest) -> () {
                minor 2, "answering the request";
                NotFound | InvalidArgument | Forbidden => "there is no request or invitation for this conversation",
            }
            /// Blocks an account, or ends the block.
            Block = 0x0e (Block) -> () {
                minor 2, "changing the block";
                NotFound => "there is no such account",
                InvalidArgument => "an account cannot block itself",
            }
            /// Reports an account to the operators of the server.
            Report = 0x0f (Report) -> () {
                minor 2, "reporting the account";
                InvalidArgument => "a message does not exist, or is not visible",
                LimitExceeded => "the messages are too large; report fewer",
            }
            /// Sets what the account shows of itself.
            SetPrivacy = 0x10 (SetPrivacy) -> () { minor 2, "changing the privacy settings"; }
            /// Returns what the account shows of itself.
            GetPrivacy = 0x11 (GetPrivacy) -> SetPrivacy { minor 2, "loading the privacy settings"; }
            /// Returns the names and the status of accounts.
            GetProfiles = 0x12 (GetProfiles) -> Profiles { minor 2, "loading the profile"; }
            /// Marks a thread as read, and starts or stops following it.
            MarkThread = 0x13 (MarkThread) -> ThreadState {
                minor 2, "marking the thread";
                InvalidArgument => "no thread can begin at this position",
                LimitExceeded => "the thread has too many followers",
            }
            /// Replaces the tokens of the device for the HTTP API.
            NewTokens = 0x14 (NewTokens) -> Tokens { minor 3, "renewing the access to the server"; }
            /// Searches the messages of the account, newest first.
            Search = 0x15 (Search) -> SearchPage { minor 3, "the search"; }
            /// Finds accounts by name, among the members of the account's conversations.
            FindPeople = 0x1a (FindPeople) -> FoundPeople {
                minor 3, "finding people";
                NotFound | Forbidden => "this account is not a member",
            }
            /// Reports how far the device has stored conversations that it has not opened.
            MarkDelivered = 0x1b (MarkDelivered) -> () { minor 3; }
            /// Like `CreateGroup`, with the rule for the history of new members, or encrypted.
            CreateGroupWith = 0x1c (CreateGroupWith) -> ConversationInfo {
                minor 3, "creating the group", like CreateGroup;
            }
            /// Returns the title, the size and the picture of the group of a join link.
            PreviewLink = 0x1d (PreviewLink) -> LinkPreview { minor 3, "loading the group of the link", like Join; }
            /// Returns the threads that the account follows.
            GetThreads = 0x1e (GetThreads) -> Threads { minor 3, "loading the threads"; }
            /// Returns the invitations to a group that the account may withdraw.
            GetInvitations = 0x1f [GetConversation] -> Accounts {
                minor 4, "loading the invitations";
                NotFound | Forbidden => "this account is not a member",
            }
            /// Registers the leaf of the device for encryption, and replaces its key packages.
            PutKeys = 0x20 (PutKeys) -> () { minor 3; }
            /// Returns the identity key of an account, and the state of the own leaf.
            GetKeys = 0x21 (GetKeys) -> AccountKeys { minor 3, "loading the keys"; }
            /// Takes one key package of each of some devices.
            ClaimKeys = 0x22 (ClaimKeys) -> ClaimedKeys { minor 3; }
            /// Returns the epoch of an encrypted conversation, and a page of its members' leaves.
            GetRoster = 0x23 (GetRoster) -> Roster { minor 3; }
            /// Appends a commit to an encrypted conversation.
            Commit = 0x24 (CommitPart) -> () { minor 3; }
            /// Returns a commit, or the Welcome for the device.
            FetchCommit = 0x25 (FetchCommit) -> FoundCommit { minor 3; }
            /// Finds the first commit that welcomes the device.
            FindWelcome = 0x26 (FindWelcome) -> FoundWelcome { minor 3; }
            /// Stores a vault of the account, in place of the one of its kind.
            PutVault = 0x27 (PutVault) -> () {
                minor 3, "sending the keys and the history";
                Gap => "another device does the same, or the code has ended",
                NotFound => "the code has ended, or was replaced",
            }
            /// Returns a vault of the account.
            GetVault = 0x28 (GetVault) -> Vault { minor 3, "checking the code"; }
            /// Moves a vault to a later stage, or ends it.
            MarkVault = 0x29 (MarkVault) -> () {
                minor 3, "checking the code";
                NotFound => "the code has ended, or was replaced",
            }
            /// Stores the next part of an archive.
            PutArchive = 0x2a (PutArchive) -> () {
                minor 3, "sending the keys and the history";
                Gap => "another device does the same, or the code has ended",
            }
            /// Returns a part of an archive of the account.
            GetArchive = 0x2b (GetArchive) -> ArchivePart {
                minor 3, "receiving the history";
                NotFound => "the code has ended, or was replaced",
            }
            /// Like `Report`, with the reporter's copies of encrypted events.
            ReportWith = 0x2c (ReportWith) -> () { minor 3, "reporting the account", like Report; }
            /// Returns the record in which the account's devices share their verifications.
            GetVerifications = 0x2d (GetVerifications) -> Verifications { minor 4; }
            /// Replaces that record, if it still has the given version.
            PutVerifications = 0x2e (PutVerifications) -> () { minor 4; }
            /// Like `FetchCommit`, but returns the Welcome also if it is for another device.
            FetchWelcome = 0x2f [FetchCommit] -> FoundCommit { minor 4; }
            /// Returns which texts were erased in some conversations.
            GetErasures = 0x30 (GetErasures) -> Erasures { minor 4; }
            /// Returns the conversation to which the account's backend has given a key.
            FindByKey = 0x31 (FindByKey) -> ConversationInfo {
                minor 5, "loading the conversation";
                NotFound => "there is no conversation with this key, or this account was never a member",
            }
            /// Finds users of the account's backend by their ids.
            FindUsers = 0x32 (FindUsers) -> Profiles { minor 5, "finding the account"; }
            /// Lists or searches all people of the server.
            BrowsePeople = 0x33 [Browse] -> PeoplePage {
                minor 5, "finding people";
                Forbidden => "this server lists no people or groups; its operator can set policy.browse",
                InvalidArgument => "the cursor belongs to another search",
            }
            /// Lists or searches the open groups.
            BrowseGroups = 0x34 [Browse] -> GroupsPage { minor 5, "finding groups", like BrowsePeople; }
            /// Returns the admins of the server, the default groups and the signup links.
            GetTeam = 0x35 (GetTeam) -> Team {
                minor 5, "loading the team";
                Forbidden => "this server lists no people or groups; its operator can set policy.browse",
            }
            /// Creates a link with which people sign up.
            CreateSignUpLink = 0x36 (CreateSignUpLink) -> () {
                minor 5, "creating the signup link";
                Unsupported => "signup is closed on this server",
                InvalidArgument => "its end is in the past",
                LimitExceeded => "there are too many links; revoke one first",
                Forbidden => "only an admin of the server may do this",
            }
            /// Revokes a signup link.
            RevokeSignUpLink = 0x37 (RevokeSignUpLink) -> () {
                minor 5, "revoking the signup link";
                NotFound => "there is no link with this id",
                Forbidden => "only an admin of the server may do this",
            }
            /// Makes an account an admin of the server, or ends that.
            SetAdmin = 0x38 (SetAdmin) -> () {
                minor 5, "changing the admins";
                InvalidArgument => "the server needs an admin; add another one first",
                NotFound => "an admin must be a person with an active account",
                LimitExceeded => "there are too many; remove one first",
                Forbidden => "only an admin of the server may do this",
            }
            /// Lets new accounts join an open group, or ends that.
            SetDefaultGroup = 0x39 (SetDefaultGroup) -> () {
                minor 5, "changing the default groups";
                InvalidArgument => "only an open group can be a default group",
                LimitExceeded => "there are too many; remove one first",
                Forbidden => "only an admin of the server may do this",
            }
        }
    };
}

macro_rules! methods {
    ($(
        $(#[doc = $doc:literal])+
        $name:ident = $number:literal $body:tt -> $result:tt {
            minor $minor:literal $(, $activity:literal)? $(, like $other:ident)?;
            $($($code:ident)|+ => $reason:literal,)*
        }
    )*) => {
        registry! {
            /// The method of a request. The server answers an unknown method with
            /// [`ErrorCode::Unsupported`].
            Method(u32) {
                $( $(#[doc = $doc])+ $name = $number, )*
            }
        }

        impl Method {
            /// Returns what the request does, as the subject of an error message.
            pub fn activity(self) -> &'static str {
                match self {
                    $($( Self::$name => $activity, )?)*
                    _ => "a request",
                }
            }

            /// Returns what an error code means for this method, if it has a meaning of its own.
            pub fn reason(self, code: ErrorCode) -> Option<&'static str> {
                match (self, code) {
                    $($( (Self::$name, $(ErrorCode::$code)|+) => Some($reason), )*)*
                    $($( (Self::$name, _) => Self::$other.reason(code), )?)*
                    _ => None,
                }
            }
        }
    };
}

for_each_method!(methods);
