//! The operations on one group, with the rules that Rove adds to MLS.

use bytes::Bytes;
use openmls::prelude::{
    ContentType, GroupId, LeafNode, LeafNodeIndex, MlsGroup, MlsGroupJoinConfig, MlsMessageBodyIn,
    PURE_CIPHERTEXT_WIRE_FORMAT_POLICY, ProcessedMessageContent, Proposal as MlsProposal, ProtocolMessage, Sender,
    SenderRatchetConfiguration, StagedWelcome,
};
use openmls_traits::OpenMlsProvider as _;
use rove_mls_api::{Claimed, Followed, Leaf, MlsError, Proposal, PublicKey, Signer, Tree};
use rove_protocol::ids::{AccountId, ConversationId};

use crate::credential::{self, Key};
use crate::storage::Provider;
use crate::{SUITE, ensure, error, package};

/// A ciphertext is a multiple of this. Most chat messages then have one of two sizes.
const PADDING: usize = 128;

/// Returns the configuration of all groups. It keeps no past epochs and no skipped keys.
pub(crate) fn config(forward_distance: u32) -> MlsGroupJoinConfig {
    MlsGroupJoinConfig::builder()
        .wire_format_policy(PURE_CIPHERTEXT_WIRE_FORMAT_POLICY)
        .padding_size(PADDING)
        .max_past_epochs(0)
        .number_of_resumption_psks(0)
        .use_ratchet_tree_extension(true)
        .sender_ratchet_configuration(SenderRatchetConfiguration::new(0, forward_distance))
        .build()
}

fn group_id(id: ConversationId, previous: u64) -> GroupId {
    GroupId::from_slice(&[&id.0[..], &previous.to_be_bytes()].concat())
}

pub(crate) fn load(provider: &Provider<'_>) -> Result<MlsGroup, MlsError> {
    let group = MlsGroup::load(provider, &GroupId::from_slice(&[]))?;
    let mut group = group.ok_or_else(|| error("the device is not in the group"))?;
    group.set_configuration(provider, provider.config)?;
    Ok(group)
}

fn leaf(node: Option<&LeafNode>) -> Result<Leaf, MlsError> {
    let node = node.ok_or_else(|| error("a leaf is missing"))?;
    credential::read(node.credential(), node.signature_key().as_slice())
}

pub(crate) fn tree(group: &MlsGroup) -> Result<Tree, MlsError> {
    let leaves = group.treesync().full_leaves().map(|(_, node)| leaf(Some(node))).collect::<Result<_, _>>()?;
    Ok(Tree { own: leaf(group.own_leaf_node())?.key, leaves })
}

/// Returns the key of the own leaf. An earlier leaf of the device only reads.
fn own_key(group: &MlsGroup, me: &Signer) -> Result<Key, MlsError> {
    let key = Key::new(&me.leaf);
    ensure(leaf(group.own_leaf_node())?.key == key.public(), "the group has an earlier leaf of this device")?;
    Ok(key)
}

/// Makes the group of a restart, in the epoch of its Welcome.
pub(crate) fn create(
    provider: &Provider<'_>,
    me: &Signer,
    id: ConversationId,
    previous: u64,
    add: &[Claimed],
) -> Result<Proposal, MlsError> {
    provider.clear();
    let (credential, key) = credential::make(me);
    let mut group = MlsGroup::builder()
        .with_group_id(group_id(id, previous))
        .ciphersuite(SUITE)
        .lifetime(package::lifetime())
        .with_capabilities(package::capabilities())
        .build(provider, &key, credential)
        .map_err(error)?;
    group.set_configuration(provider, provider.config)?;
    let proposal = commit(&mut group, provider, me, &[], add)?;
    group.merge_pending_commit(provider).map_err(error)?;
    Ok(Proposal { commit: Bytes::new(), ..proposal })
}

pub(crate) fn commit(
    group: &mut MlsGroup,
    provider: &Provider<'_>,
    me: &Signer,
    remove: &[PublicKey],
    add: &[Claimed],
) -> Result<Proposal, MlsError> {
    let key = own_key(group, me)?;
    group.clear_pending_commit(provider)?;
    let is_removed = |node: &LeafNode| remove.iter().any(|key| key == node.signature_key().as_slice());
    let removed: Vec<LeafNodeIndex> =
        group.treesync().full_leaves().filter(|(_, node)| is_removed(node)).map(|(index, _)| index).collect();
    let (added, packages) = package::select(group, provider, &removed, add);
    let bundle = group
        .commit_builder()
        .force_self_update(true)
        .propose_removals(removed)
        .propose_adds(packages)
        .load_psks(provider)
        .map_err(error)?
        .create_group_info(false)
        .build(provider.rand(), provider.crypto(), &key, |_| true)
        .map_err(error)?
        .stage_commit(provider)
        .map_err(error)?;
    let welcome = bundle.to_welcome_msg().as_ref().map(package::encode).transpose()?.unwrap_or_default();
    Ok(Proposal { commit: package::encode(bundle.commit())?, welcome, added })
}

/// Decrypts and verifies a `PrivateMessage` of a leaf of `author`. Returns that leaf too.
fn receive(
    group: &mut MlsGroup,
    provider: &Provider<'_>,
    author: AccountId,
    expected: ContentType,
    message: &[u8],
) -> Result<(Leaf, ProcessedMessageContent), MlsError> {
    let MlsMessageBodyIn::PrivateMessage(message) = package::decode(message)? else {
        return Err(error("not a private message"));
    };
    let message = ProtocolMessage::from(message);
    ensure(message.content_type() == expected, "the message has another type of content")?;
    let processed = group.process_message(provider, message).map_err(error)?;
    let Sender::Member(index) = processed.sender() else { return Err(error("the sender is no member")) };
    let sender = leaf(group.public_group().leaf(*index))?;
    ensure(sender.account == author, "the sender is not the author of the event")?;
    Ok((sender, processed.into_content()))
}

pub(crate) fn follow(
    group: &mut MlsGroup,
    provider: &Provider<'_>,
    author: AccountId,
    commit: &[u8],
) -> Result<Followed, MlsError> {
    let (sender, content) = receive(group, provider, author, ContentType::Commit, commit)?;
    let ProcessedMessageContent::StagedCommitMessage(staged) = content else {
        return Err(error("not a commit of another device"));
    };
    if let Some(node) = staged.update_path_leaf_node() {
        ensure(package::check_leaf(node)? == sender, "the commit changes a credential")?;
    }
    for queued in staged.queued_proposals() {
        match queued.proposal() {
            MlsProposal::Add(add) => package::check_leaf(add.key_package().leaf_node()).map(|_| ())?,
            MlsProposal::Remove(_) => {}
            _ => return Err(error("the commit has another proposal than Add and Remove")),
        }
    }
    if staged.self_removed() {
        return Ok(Followed::Removed);
    }
    group.merge_staged_commit(provider, *staged).map_err(error)?;
    Ok(Followed::Member)
}

pub(crate) fn join(
    provider: &Provider<'_>,
    id: ConversationId,
    author: AccountId,
    previous: Option<u64>,
    welcome: &[u8],
) -> Result<(), MlsError> {
    let MlsMessageBodyIn::Welcome(welcome) = package::decode(welcome)? else { return Err(error("not a Welcome")) };
    provider.clear();
    let builder = StagedWelcome::build_from_welcome(provider, provider.config, welcome).map_err(error)?;
    let staged = builder.skip_lifetime_validation().build().map_err(error)?;
    let context = staged.group_context();
    let named = context.group_id().as_slice().strip_prefix(&id.0).and_then(|rest| rest.try_into().ok());
    let is_named = named.map(u64::from_be_bytes).is_some_and(|named| previous.is_none_or(|epoch| epoch == named));
    ensure(is_named, "the Welcome is for another conversation or epoch")?;
    ensure(context.extensions().iter().next().is_none(), "the group has an extension")?;
    ensure(leaf(staged.welcome_sender().ok())?.account == author, "the sender is not the author of the event")?;
    let group = staged.into_group(provider).map_err(error)?;
    group.treesync().full_leaves().try_for_each(|(_, node)| package::check_leaf(node).map(|_| ()))
}

pub(crate) fn seal(
    group: &mut MlsGroup,
    provider: &Provider<'_>,
    me: &Signer,
    plaintext: &[u8],
) -> Result<Bytes, MlsError> {
    let key = own_key(group, me)?;
    package::encode(&group.create_message(provider, &key, plaintext).map_err(error)?)
}

pub(crate) fn open(
    group: &mut MlsGroup,
    provider: &Provider<'_>,
    author: AccountId,
    message: &[u8],
) -> Result<Bytes, MlsError> {
    match receive(group, provider, author, ContentType::Application, message)?.1 {
        ProcessedMessageContent::ApplicationMessage(message) => Ok(message.into_bytes().into()),
        _ => Err(error("not a message of another device")),
    }
}
