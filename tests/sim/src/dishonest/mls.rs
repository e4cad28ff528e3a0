//! Wraps the real MLS of a device: it tells the judge of trees and seals, and has planted bugs.

use std::sync::mpsc::Sender;

use bytes::Bytes;
use rove_mls::OpenMls;
use rove_mls_api::{Claimed, Followed, Mls, MlsError, Packages, Proposal, PublicKey, RowChange, Secret, Signer, Tree};
use rove_protocol::ids::{AccountId, ConversationId};

use super::server::Identity;
use super::{Bug, STRANGER};

#[derive(Debug)]
pub(super) enum Operation {
    /// The device has a new tree, with these identities.
    Tree(ConversationId, Vec<Identity>),
    /// Its leaf has a new key.
    Renewed(ConversationId),
    Sealed(ConversationId, Bytes),
    Packages,
}

#[derive(Debug)]
pub(super) struct Watched {
    pub(super) real: OpenMls,
    pub(super) bug: Option<Bug>,
    pub(super) judge: Sender<Operation>,
}

impl Watched {
    fn tell(&self, operation: Operation) {
        // The receiver ends together with the program.
        _ = self.judge.send(operation);
    }

    fn moved(&mut self, id: ConversationId, is_renewed: bool) {
        let Ok(tree) = self.real.tree(id) else { return };
        self.tell(Operation::Tree(id, tree.leaves.iter().map(|leaf| (leaf.account, leaf.identity)).collect()));
        if is_renewed {
            self.tell(Operation::Renewed(id));
        }
    }
}

/// Passes methods on to the real MLS.
macro_rules! unchanged {
    ($(fn $name:ident($this:ty $(, $argument:ident: $kind:ty)*) $(-> $result:ty)?;)*) => {
        $(fn $name(self: $this $(, $argument: $kind)*) $(-> $result)? {
            self.real.$name($($argument),*)
        })*
    };
}

type Made<T> = Result<T, MlsError>;

impl Mls for Watched {
    unchanged! {
        fn load(&mut Self, rows: Vec<(Bytes, Bytes)>);
        fn take_changes(&mut Self) -> Vec<RowChange>;
        fn forget_packages(&mut Self, batch: u64);
        fn restart(&mut Self, id: ConversationId, me: &Signer, previous: u64, add: &[Claimed]) -> Made<Proposal>;
        fn commit(&mut Self, id: ConversationId, me: &Signer, out: &[PublicKey], add: &[Claimed]) -> Made<Proposal>;
        fn abandon(&mut Self, id: ConversationId);
        fn leave(&mut Self, id: ConversationId);
        fn public_key(&Self, secret: &Secret) -> PublicKey;
        fn derive(&Self, secret: &[u8], info: &[u8]) -> Made<Secret>;
        fn encrypt(&Self, key: &Secret, nonce: &[u8; 12], aad: &[u8], plaintext: &[u8]) -> Made<Vec<u8>>;
        fn decrypt(&Self, key: &Secret, nonce: &[u8; 12], aad: &[u8], sealed: &[u8]) -> Made<Vec<u8>>;
        fn hpke_key(&Self, seed: &Secret) -> Made<PublicKey>;
        fn hpke_seal(&Self, to: &PublicKey, info: &[u8], plaintext: &[u8]) -> Made<Vec<u8>>;
        fn hpke_open(&Self, seed: &Secret, info: &[u8], sealed: &[u8]) -> Made<Vec<u8>>;
    }

    fn make_packages(&mut self, me: &Signer, batch: u64, count: usize) -> Made<Packages> {
        self.tell(Operation::Packages);
        self.real.make_packages(me, batch, count)
    }

    fn tree(&mut self, id: ConversationId) -> Made<Tree> {
        let mut tree = self.real.tree(id)?;
        match self.bug {
            Some(Bug::ReaderOverlooked) => tree.leaves.retain(|leaf| leaf.account != STRANGER),
            Some(Bug::IdentityOverlooked) => {
                let all = tree.leaves.clone();
                for leaf in &mut tree.leaves {
                    let first =
                        all.iter().filter(|other| other.account == leaf.account).min_by_key(|other| other.device);
                    leaf.identity = first.map_or(leaf.identity, |first| first.identity);
                }
            }
            _ => {}
        }
        Ok(tree)
    }

    fn merge(&mut self, id: ConversationId) -> Made<()> {
        self.real.merge(id).map(|()| self.moved(id, true))
    }

    fn follow(&mut self, id: ConversationId, author: AccountId, commit: &[u8]) -> Made<Followed> {
        self.real.follow(id, author, commit).inspect(|_| self.moved(id, false))
    }

    fn join(&mut self, id: ConversationId, author: AccountId, previous: Option<u64>, welcome: &[u8]) -> Made<()> {
        self.real.join(id, author, previous, welcome).map(|()| self.moved(id, true))
    }

    fn seal(&mut self, id: ConversationId, me: &Signer, plaintext: &[u8]) -> Made<Bytes> {
        let sealed = self.real.seal(id, me, plaintext)?;
        self.tell(Operation::Sealed(id, sealed.clone()));
        Ok(if self.bug == Some(Bug::TextAttached) { [&sealed[..], plaintext].concat().into() } else { sealed })
    }

    fn open(&mut self, id: ConversationId, author: AccountId, message: &[u8]) -> Made<Bytes> {
        match (self.real.open(id, author, message), self.bug) {
            (Err(_), Some(Bug::AuthorUnchecked)) => self.real.open(id, STRANGER, message),
            (_, Some(Bug::NothingOpens)) => Err(MlsError("the key is missing".to_owned())),
            (opened, _) => opened,
        }
    }
}
