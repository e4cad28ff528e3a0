//! Gives each command of the app to its part or feature.

use rove_protocol::ids::PostTag;

use super::conversations::features::encryption::request_made;
use super::conversations::features::posts::{self, Origin};
use super::conversations::features::{flags, pages, preferences, reading, typing};
use super::conversations::{Conversations, lost};
use super::decisions::{begin_log_out, sibling_leaves};
use super::{Answer, CallId, Client, Command};
use crate::error::Error;
use crate::storage::store::Fact;

impl Client {
    /// Commands that do not return early are answered at once.
    pub(super) fn command(&mut self, call: CallId, command: Command, tag: Option<PostTag>) {
        let Self { io, link, account, conversations, .. } = self;
        let Conversations { base, loader, posts, feeds, fills, watches, files, encryption, linking, streamed, .. } =
            conversations;
        if let (Command::Request(..) | Command::FetchOlder(..), Some(code)) = (&command, link.closed()) {
            return io.done(call, Err(Error::Closed(code)));
        }
        let origin = Origin { call, tag, expects_keys: encryption.expects_keys() };
        match command {
            Command::Start => link.start(io),
            Command::Close => return link.end(io, call),
            Command::Pause => return link.pause(io, call),
            Command::Resume => link.resume(io),
            Command::Foreground(foreground) => link.set_foreground(io, foreground),
            Command::Listening(is_listening) => link.set_listening(io, is_listening),
            Command::InBrowser => link.set_browser(),
            Command::CheckPath => link.doubt_path(io),
            Command::SetNetwork(name) => link.set_network(name),
            Command::NetworkChanged => link.network_reported(io),
            Command::NetworkNoticed => link.network_noticed(io),
            Command::HearPins(pins) => link.hear_pins(io, &account.row().server, &pins),
            Command::SetNodes(nodes) => return store_nodes(io, call, nodes),

            Command::SignUp(credentials) => return account.enter(io, call, true, credentials),
            Command::LogIn(credentials) => return account.enter(io, call, false, credentials),
            Command::LogInWithIdToken(log_in) => return account.log_in_with_id_token(io, call, log_in),
            Command::DeleteAccount(proof) => return account.delete_account(io, call, &proof),
            Command::PermitKeyReset(proof) => return account.permit_key_reset(io, call, proof.as_ref()),
            Command::ChangePassword(change) => {
                return account.change_password(io, call, &change, sibling_leaves(&mut base.table));
            }
            Command::ResetPassword { code, new_password } => {
                return account.reset_password(io, call, &code, &new_password);
            }
            Command::RecoveryCodes(password) => return account.recovery_codes(io, call, password),
            Command::LogInMethods => return account.log_in_methods(io, call),
            Command::SetIdentity(password, token) => {
                return account.set_identity(io, call, &password, token.as_deref());
            }
            Command::Export(after) => return account.export(io, call, after.as_deref()),
            Command::BeginLogOut => return begin_log_out(io, call),
            Command::LogOut => return account.log_out(io, call),
            Command::Devices => return account.devices(io, call),
            Command::Revoke(device) => return account.revoke(io, call, device, sibling_leaves(&mut base.table)),
            Command::Renew(access) => return account.renew(io, call, access),
            Command::TransferToken => return account.transfer_token(io, call),
            Command::SetAvatar(jpeg) => return account.set_avatar(io, call, jpeg),

            Command::Keys(command) => return encryption.command(io, base, call, command),
            Command::Linking(command) => return linking.command(io, base, feeds, loader, call, command),
            Command::Lost(id, command) => {
                lost::command(&mut base.table, io, id, command);
                return io.done_when_stored(call, Answer::Done);
            }
            Command::Settle => return conversations.settle(call),
            Command::Open(id) => base.exchange.subscriptions.open(base.table.get_or_add(id)),
            Command::Release(id) => base.exchange.subscriptions.release(id),
            Command::Post(id, draft) => return posts::post(io, base, origin, id, draft),
            Command::Cancel(id, item) => return posts::cancel(io, base, call, id, item),
            Command::Change(id, item, change) => {
                return posts.change_item(io, base, (feeds, loader), origin, (id, item), change);
            }
            Command::Tagged(tag, command) => return self.command(call, *command, Some(tag)),
            Command::MarkRead(id, item) => return posts::mark_read(io, base, call, id, item),
            Command::MarkSeen(id, root, seqs) => return reading::mark_seen(io, base, feeds, call, (id, root), seqs),
            Command::FindUnread { feed, items, may_fetch } => {
                return reading::find_unread(io, base, feeds, call, (feed, items, may_fetch));
            }
            Command::Timeline(id, before, limit) => return pages::read_timeline(loader, call, id, before, limit),
            Command::Message(id, seq) => return pages::load_item(loader, call, id, seq),
            Command::SeqAt(id, time_ms) => return pages::find_time(loader, call, id, time_ms),
            Command::Events(id, after, limit) => return pages::read_events(loader, call, id, after, limit),
            Command::FetchOlder(id, before, limit) => return pages::fetch_older(loader, call, id, before, limit),
            Command::SaveDraft(id, text) => return posts::save_draft(io, base, call, id, text),
            Command::UpdateDraft(id, change) => return posts::update_draft(io, base, call, id, *change),
            Command::SetNotify(id, notify) => return preferences::set_notify(io, base, call, id, notify),
            Command::SetFlag(id, flag, is_set) => return flags::set(io, base, call, id, flag, is_set),
            Command::Request(method, body) => {
                request_made(io, base, method, &body);
                return base.exchange.requests.call(io, call, method, body);
            }
            Command::Upload(id, file) => return files.upload(io, call, id, file),
            Command::OpenFeed(feed, shows) => feeds.open(io, base, feed, shows),
            Command::OpenList(feed, query) => feeds.open_list(io, base, feed, *query),
            Command::More(feed, end, items) => {
                fills.add(feeds, feed, items);
                return pages::more(loader, call, feed, end, items);
            }
            Command::WatchMessages(feed, messages) => watches.open(base, feed, messages),
            Command::WatchStreamed(feed, id) => streamed.open(io, feed, id),
            Command::StopStreamed(id, message) => streamed.stop(io, id, &message),
            Command::CloseFeed(feed) => conversations.close_feed(feed),
            Command::AwaitRead(id) => base.table.await_read(id),
            Command::Typing(id, typing) => typing::set(io, base, id, typing),
            Command::Signal(signal) => {
                if let Some(session) = link.session_id() {
                    io.send_datagram(session, &signal);
                }
            }
            Command::Watch(accounts) => base.table.profiles_mut().watch(io, accounts),
        }
        io.done(call, Ok(Answer::Done));
    }
}

fn store_nodes(io: &mut super::io::Io, call: CallId, nodes: Vec<String>) {
    io.write_fact(Fact::Nodes(nodes));
    io.done_when_stored(call, Answer::Done);
}
