//! The provider of OpenMLS: the stock cryptography, and one transaction on one [`Slot`].
//!
//! The slot names the rows, so the group ids of OpenMLS are ignored. A restart or a Welcome may
//! then have the id of an existing group.

use std::cell::RefCell;

use bytes::Bytes;
use openmls::group::MlsGroupJoinConfig;
use openmls_traits::OpenMlsProvider;
use openmls_traits::storage::{CURRENT_VERSION, StorageProvider};
use rove_mls_api::MlsError;
use serde::de::value::{self, SeqDeserializer, U32Deserializer};
use serde::de::{DeserializeOwned, IntoDeserializer, Visitor};
use serde::{Deserializer, Serialize};

use crate::crypto::SuiteCrypto;
use crate::error;
use crate::rows::{self, Rows, Slot, Writes};

/// Bytes by which a row may grow without a reallocation. A sender's first message adds at most 400.
const GROWTH: usize = 1_024;

/// The names of the rows of a group. They are stored, so they never change.
#[derive(Clone, Copy)]
enum Name {
    Tree = 1,
    Context = 2,
    TranscriptHash = 3,
    ConfirmationTag = 4,
    State = 5,
    MessageSecrets = 6,
    ResumptionSecrets = 7,
    OwnIndex = 8,
    EpochSecrets = 9,
    /// Followed by the epoch and the own index.
    PathKeys = 10,
}

pub(crate) struct Provider<'a> {
    pub(crate) config: &'a MlsGroupJoinConfig,
    rows: &'a Rows,
    slot: Slot,
    writes: RefCell<Writes>,
}

impl<'a> Provider<'a> {
    pub(crate) fn new(config: &'a MlsGroupJoinConfig, rows: &'a Rows, slot: Slot) -> Self {
        Self { config, rows, slot, writes: RefCell::default() }
    }

    pub(crate) fn into_writes(self) -> Writes {
        self.writes.into_inner()
    }

    /// Deletes the stored rows of the slot.
    pub(crate) fn clear(&self) {
        self.writes.borrow_mut().extend(self.rows.keys(self.slot).map(|key| (key.clone(), None)));
    }

    fn key(&self, name: Name) -> Bytes {
        self.slot.key(&[name as u8])
    }

    fn path_key(&self, epoch: &impl Serialize, index: u32) -> Result<Bytes, MlsError> {
        Ok(self.slot.key(&to_bytes(&(Name::PathKeys as u8, epoch, index))?))
    }

    fn read<T: DeserializeOwned>(&self, key: &Bytes) -> Result<Option<T>, MlsError> {
        let writes = self.writes.borrow();
        let value = writes.get(key).map_or_else(|| self.rows.get(key), Option::as_ref);
        value.map(|value| postcard::from_bytes(rows::content(value)?).map_err(error)).transpose()
    }

    fn write(&self, key: Bytes, content: &(impl Serialize + ?Sized)) -> Result<(), MlsError> {
        let value = rows::encode(content, self.rows.get(&key).map_or(0, Bytes::len) + GROWTH)?;
        self.writes.borrow_mut().insert(key, Some(value));
        Ok(())
    }

    fn delete(&self, key: Bytes) {
        self.writes.borrow_mut().insert(key, None);
    }
}

fn to_bytes(value: &impl Serialize) -> Result<Vec<u8>, MlsError> {
    postcard::to_allocvec(value).map_err(error)
}

fn unused() -> MlsError {
    error("separate proposals and pre-shared keys are not supported")
}

/// Decodes to zeros, `false` and first variants.
struct Blank;

impl<'de> Deserializer<'de> for Blank {
    type Error = value::Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, value::Error> {
        visitor.visit_u64(0)
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, value::Error> {
        visitor.visit_bool(false)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &str,
        fields: &[&str],
        visitor: V,
    ) -> Result<V::Value, value::Error> {
        visitor.visit_seq(SeqDeserializer::new(fields.iter().map(|_| Self)))
    }

    fn deserialize_enum<V: Visitor<'de>>(self, _: &str, _: &[&str], visitor: V) -> Result<V::Value, value::Error> {
        visitor.visit_enum(U32Deserializer::new(0))
    }

    serde::forward_to_deserialize_any! {
        i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit unit_struct
        newtype_struct seq tuple tuple_struct map identifier ignored_any
    }
}

impl IntoDeserializer<'_> for Blank {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

impl OpenMlsProvider for Provider<'_> {
    type CryptoProvider = SuiteCrypto;
    type RandProvider = SuiteCrypto;
    type StorageProvider = Self;

    fn storage(&self) -> &Self {
        self
    }

    fn crypto(&self) -> &SuiteCrypto {
        &SuiteCrypto
    }

    fn rand(&self) -> &SuiteCrypto {
        &SuiteCrypto
    }
}

/// Implements the three methods for one row of a group, with their type parameters in order.
macro_rules! rows {
    ($($name:ident: $write:ident, $read:ident, $delete:ident, <$a:ident, $b:ident>;)*) => {$(
        fn $write<$a: Serialize, $b: Serialize>(&self, _: &G, content: &T) -> Result<(), MlsError> {
            self.write(self.key(Name::$name), content)
        }

        fn $read<$a, $b>(&self, _: &G) -> Result<Option<T>, MlsError>
        where
            T: DeserializeOwned,
        {
            self.read(&self.key(Name::$name))
        }

        fn $delete<G>(&self, _: &G) -> Result<(), MlsError> {
            self.delete(self.key(Name::$name));
            Ok(())
        }
    )*};
}

/// Implements methods for values that are never stored.
macro_rules! absent {
    ($($method:ident<$($parameter:ident),*>($($argument:ty),*) -> $output:ty = $result:expr;)*) => {$(
        fn $method<$($parameter),*>(&self, $(_: $argument),*) -> Result<$output, MlsError> {
            $result
        }
    )*};
}

impl StorageProvider<CURRENT_VERSION> for Provider<'_> {
    type Error = MlsError;

    rows! {
        Tree: write_tree, tree, delete_tree, <G, T>;
        Context: write_context, group_context, delete_context, <G, T>;
        TranscriptHash: write_interim_transcript_hash, interim_transcript_hash, delete_interim_transcript_hash, <G, T>;
        ConfirmationTag: write_confirmation_tag, confirmation_tag, delete_confirmation_tag, <G, T>;
        State: write_group_state, group_state, delete_group_state, <T, G>;
        MessageSecrets: write_message_secrets, message_secrets, delete_message_secrets, <G, T>;
        ResumptionSecrets: write_resumption_psk_store, resumption_psk_store, delete_all_resumption_psk_secrets, <G, T>;
        OwnIndex: write_own_leaf_index, own_leaf_index, delete_own_leaf_index, <G, T>;
        EpochSecrets: write_group_epoch_secrets, group_epoch_secrets, delete_group_epoch_secrets, <G, T>;
    }

    absent! {
        write_mls_join_config<G, T>(&G, &T) -> () = Ok(());
        delete_group_config<G>(&G) -> () = Ok(());
        append_own_leaf_node<G, T>(&G, &T) -> () = Err(unused());
        own_leaf_nodes<G, T>(&G) -> Vec<T> = Ok(Vec::new());
        delete_own_leaf_nodes<G>(&G) -> () = Ok(());
        queue_proposal<G, K, T>(&G, &K, &T) -> () = Err(unused());
        queued_proposal_refs<G, K>(&G) -> Vec<K> = Ok(Vec::new());
        queued_proposals<G, K, T>(&G) -> Vec<(K, T)> = Ok(Vec::new());
        remove_proposal<G, K>(&G, &K) -> () = Ok(());
        clear_proposal_queue<G, K>(&G) -> () = Ok(());
        write_signature_key_pair<K, T>(&K, &T) -> () = Err(unused());
        signature_key_pair<K, T>(&K) -> Option<T> = Ok(None);
        delete_signature_key_pair<K>(&K) -> () = Ok(());
        write_encryption_key_pair<K, T>(&K, &T) -> () = Err(unused());
        encryption_key_pair<T, K>(&K) -> Option<T> = Ok(None);
        delete_encryption_key_pair<K>(&K) -> () = Ok(());
        write_psk<K, T>(&K, &T) -> () = Err(unused());
        psk<T, K>(&K) -> Option<T> = Ok(None);
        delete_psk<K>(&K) -> () = Ok(());
    }

    /// The configuration is not stored: postcard cannot decode it, and it belongs to the program.
    /// The caller replaces this blank one.
    fn mls_group_join_config<G, T: DeserializeOwned>(&self, _: &G) -> Result<Option<T>, MlsError> {
        T::deserialize(Blank).map(Some).map_err(error)
    }

    fn write_encryption_epoch_key_pairs<G, E: Serialize, T: Serialize>(
        &self,
        _: &G,
        epoch: &E,
        index: u32,
        pairs: &[T],
    ) -> Result<(), MlsError> {
        self.write(self.path_key(epoch, index)?, pairs)
    }

    fn encryption_epoch_key_pairs<G, E: Serialize, T: DeserializeOwned>(
        &self,
        _: &G,
        epoch: &E,
        index: u32,
    ) -> Result<Vec<T>, MlsError> {
        Ok(self.read(&self.path_key(epoch, index)?)?.unwrap_or_default())
    }

    fn delete_encryption_epoch_key_pairs<G, E: Serialize>(&self, _: &G, epoch: &E, index: u32) -> Result<(), MlsError> {
        self.delete(self.path_key(epoch, index)?);
        Ok(())
    }

    fn write_key_package<K: Serialize, T: Serialize>(&self, hash: &K, package: &T) -> Result<(), MlsError> {
        self.write(self.slot.key(&to_bytes(hash)?), package)
    }

    fn key_package<K: Serialize, T: DeserializeOwned>(&self, hash: &K) -> Result<Option<T>, MlsError> {
        self.rows.find_package(&to_bytes(hash)?).map_or(Ok(None), |key| self.read(key))
    }

    fn delete_key_package<K: Serialize>(&self, hash: &K) -> Result<(), MlsError> {
        if let Some(key) = self.rows.find_package(&to_bytes(hash)?) {
            self.delete(key.clone());
        }
        Ok(())
    }
}
