//! The people and open groups of a team's server, and the calls of its admins.

use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::message::{
    self, BrowseGroups, BrowsePeople, ChangeSettings, GetTeam, Join, RevokeSignUpLink, SetAdmin, SetDefaultGroup,
    Settings, SignUpSecret,
};
use rove_protocol::registry::ErrorCode;

use super::conversations::refuse_notes;
use super::reply::response;
use super::{Api, Reply, Shell, request};
use crate::accounts::team::{BrowseOptions, GroupsPage, PeoplePage, SignUpLink, SignUpLinkOptions, Team};
use crate::client::Client;
use crate::conversation::join::Joined;
use crate::error::Error;

impl<S: Shell> Api<S> {
    /// Lists the other people of the server, or searches them. The client keeps the names.
    pub fn browse_people(&self, text: &str, options: BrowseOptions) -> Reply<S::Pending, PeoplePage> {
        let browse = options.request(text).map(|browse| request(&BrowsePeople(browse)));
        self.ask(browse, |answer| response(answer).map(PeoplePage::of))
    }

    /// Lists the open groups of the server, or searches their titles.
    pub fn browse_groups(&self, text: &str, options: BrowseOptions) -> Reply<S::Pending, GroupsPage> {
        let browse = options.request(text).map(|browse| request(&BrowseGroups(browse)));
        self.ask(browse, |answer| response(answer).map(GroupsPage::of))
    }

    /// Joins an open group. An account that was removed from it asks its admins.
    pub async fn join_open_group(&self, conversation: ConversationId) -> Result<Joined, Error> {
        let join = Join { conversation, secret: Join::OPEN };
        let message::Joined { title, asked } = self.request(&join).await.map_err(|mut error| {
            if let Error::Server { code: ErrorCode::NotFound, message, .. } = &mut error {
                "joining the group failed: it is not open; ask a member to add you".clone_into(message);
            }
            error
        })?;
        Ok(Joined { conversation, title, asked })
    }

    pub fn set_open(&self, conversation: ConversationId, is_open: bool) -> Reply<S::Pending, ()> {
        let change = ChangeSettings { conversation, changes: vec![Settings::open_field(is_open)].into() };
        let checked = if is_open && self.is_encrypted(conversation) {
            Err(Error::InvalidArgument("an encrypted group cannot be open to everybody".to_owned()))
        } else {
            self.0.look(|core| refuse_notes(core, conversation))
        };
        self.change(checked.map(|()| request(&change)))
    }

    pub async fn team(&self) -> Result<Team, Error> {
        let team = self.request(&GetTeam::new()).await?;
        let ids: Vec<AccountId> = team.admins.iter().map(|admin| admin.account).collect();
        Ok(Team {
            is_admin: ids.contains(&self.0.look(|core| core.account().account)),
            admins: if ids.is_empty() { Vec::new() } else { self.load_accounts(&ids).await? },
            default_groups: team.default_groups.iter().map(|group| group.conversation).collect(),
            links: team.links.iter().map(SignUpLink::of).collect(),
        })
    }

    /// Creates a signup link, and returns its secret.
    pub async fn create_sign_up_link(&self, options: SignUpLinkOptions) -> Result<SignUpSecret, Error> {
        let create = options.request(self.0.random(), self.0.look(Client::server_time_ms))?;
        self.request(&create).await?;
        Ok(SignUpSecret::new(create.secret))
    }

    pub fn revoke_sign_up_link(&self, id: &str) -> Reply<S::Pending, ()> {
        self.change(SignUpLink::parse_id(id).map(|id| request(&RevokeSignUpLink::new(id))))
    }

    pub fn set_admin(&self, account: AccountId, is_admin: bool) -> Reply<S::Pending, ()> {
        self.request(&SetAdmin::new(account, is_admin))
    }

    pub fn set_default_group(&self, conversation: ConversationId, is_default: bool) -> Reply<S::Pending, ()> {
        self.request(&SetDefaultGroup::new(conversation, is_default))
    }
}
