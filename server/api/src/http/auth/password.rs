//! Hashes passwords without overloading the node.
//!
//! A hash costs 19 MiB and tens of milliseconds of a core, on purpose. So only a few hashes run at
//! once, on the runtime's blocking threads. A limited number waits, and further requests are
//! rejected with `Busy`. Networks take turns, so that many logins from one delay no others.
//! [`super::rate_limit`] limits attempts before they get here.
//!
//! A password is hashed in its normal form (RFC 8265), because keyboards encode the same text in
//! several ways. Older releases hashed it as it was typed, so a check tries up to three [`forms`].
//!
//! The memory of a hash is reused ([`Buffers`]). The allocator would not return it to the system:
//! glibc has an arena for each thread, and each arena keeps what was freed in it.

use std::net::IpAddr;
use std::sync::Arc;

use argon2::password_hash::{self, Output, ParamsString, PasswordHash, Salt, SaltString};
use argon2::{Algorithm, Argon2, Block, Params, Version};
use parking_lot::Mutex;
use rand::TryRng as _;
use rand::rngs::SysRng;
use rove_core::directory::AccountRow;
use rove_protocol::limits::{PASSWORD, PASSWORD_MIN};
use rove_protocol::registry::ErrorCode;
use rove_server_node::limits::table::HASHES_PER_NETWORK;
use rove_server_node::limits::{Limit, Refusals, TurnLimits, Turns};
use rove_server_services::config::HashLimits;

use crate::http::error::ApiError;

/// OWASP's first recommendation for Argon2id with the least memory: 19 MiB, two passes, one lane.
const MEMORY_KIB: u32 = 19 * 1024;
const PASSES: u32 = 2;
const LANES: u32 = 1;

#[derive(Debug, Clone)]
pub(in crate::http) struct Passwords(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    turns: Turns,
    buffers: Buffers,
    /// A hash that matches no password. Passwords for unknown handles are compared with it, so that
    /// the response time does not reveal which handles exist.
    decoy: String,
    refusals: Arc<Refusals>,
}

fn turn_limits(limits: HashLimits) -> TurnLimits {
    TurnLimits { running: limits.concurrent, waiting: limits.queued, waiting_per_network: HASHES_PER_NETWORK }
}

/// The memory of hashes, 19 MiB each, for at most [`HashLimits::concurrent`] at once. It is kept
/// for later logins until the process ends.
#[derive(Debug, Default)]
struct Buffers(Mutex<Vec<Vec<Block>>>);

impl Buffers {
    fn with<T>(&self, work: impl FnOnce(&mut Vec<Block>) -> T) -> T {
        let mut buffer = self.0.lock().pop().unwrap_or_default();
        let result = work(&mut buffer);
        self.0.lock().push(buffer);
        result
    }
}

impl Passwords {
    /// Fails if the system provides no random numbers.
    pub(in crate::http) fn new(limits: HashLimits, refusals: Arc<Refusals>) -> Result<Self, ApiError> {
        let turns = Turns::new(turn_limits(limits));
        Ok(Self(Arc::new(Inner { turns, buffers: Buffers::default(), decoy: decoy()?, refusals })))
    }

    /// Changes the limits. Hashes in progress are not affected.
    pub(in crate::http) fn set_limits(&self, limits: HashLimits) {
        self.0.turns.set_limits(turn_limits(limits));
        self.0.buffers.0.lock().truncate(limits.concurrent);
    }

    /// Returns the PHC string of a password. Fails with `Busy` if the queue is full.
    pub(super) async fn hash(&self, password: String, from: IpAddr) -> Result<String, ApiError> {
        self.run(from, move |buffer| hash(password.as_bytes(), buffer)).await?
    }

    /// Returns whether a form of `password` matches `stored`. Does the same work if nothing is
    /// stored. Fails with `Busy` if the queue is full.
    pub(super) async fn verify(
        &self,
        password: String,
        stored: Option<String>,
        from: IpAddr,
    ) -> Result<bool, ApiError> {
        // An account without a password costs the same work as an unknown one.
        let stored = stored.filter(|stored| !stored.is_empty() && stored != AccountRow::BOT);
        let known = stored.is_some();
        let stored = stored.unwrap_or_else(|| self.0.decoy.clone());
        let check = move |buffer: &mut Vec<Block>| {
            let mut results = forms(password).into_iter().map(|form| verify(form.as_bytes(), &stored, buffer));
            results.find(|result| !matches!(result, Ok(false))).unwrap_or(Ok(false))
        };
        let right = self.run(from, check).await??;
        Ok(right && known)
    }

    pub(in crate::http) fn load(&self) -> usize {
        self.0.turns.load()
    }

    async fn run<T: Send + 'static>(
        &self,
        from: IpAddr,
        work: impl FnOnce(&mut Vec<Block>) -> T + Send + 'static,
    ) -> Result<T, ApiError> {
        let turn = self.0.turns.take(from).await.map_err(|full| {
            self.0.refusals.count_full(full, Limit::PasswordsOfNetwork, Limit::Passwords);
            ApiError::new(ErrorCode::Busy, "too many log-ins are in progress; try again")
        })?;
        // The turn moves into the task, so a client that disconnects does not end it early.
        let inner = self.0.clone();
        let done = tokio::task::spawn_blocking(move || {
            let result = inner.buffers.with(work);
            drop(turn);
            result
        });
        done.await.map_err(|error| ApiError::internal(&error))
    }
}

/// Returns the normal form of a password: the `OpaqueString` of RFC 8265, without the byte order
/// mark and the line end that it has if it comes from a file.
pub(super) fn normal(typed: &str) -> String {
    rove_text::password(typed.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']))
}

/// Normalising can shorten or lengthen a password. It is enough that one form fits.
pub(super) fn is_too_long(typed: &str) -> bool {
    typed.len() > PASSWORD && normal(typed).len() > PASSWORD
}

/// Checks a new password, and returns the form to hash.
pub(super) fn to_hash(typed: &str) -> Result<String, ApiError> {
    let normal = normal(typed);
    if normal.len() < PASSWORD_MIN || is_too_long(typed) {
        return Err(ApiError::invalid(format!("the password must have {PASSWORD_MIN} to {PASSWORD} bytes")));
    }
    Ok(normal)
}

/// Returns the forms in which the hash of a password may be stored. Their number depends only on
/// `typed`, and not on the account. A line of ASCII has one.
fn forms(typed: String) -> Vec<String> {
    let normal = normal(&typed);
    let mut forms = Vec::new();
    for form in [normal.clone(), typed, rove_text::nfd(&normal)] {
        if !forms.contains(&form) {
            forms.push(form);
        }
    }
    forms
}

fn params() -> Result<Params, ApiError> {
    Params::new(MEMORY_KIB, PASSES, LANES, None).map_err(|error| ApiError::internal(&error))
}

fn random<const N: usize>() -> Result<[u8; N], ApiError> {
    let mut bytes = [0; N];
    SysRng.try_fill_bytes(&mut bytes).map_err(|error| ApiError::internal(&error))?;
    Ok(bytes)
}

/// Returns the PHC string of a new salt and the output that `output` computes with it.
fn phc(output: impl FnOnce(&Params, Salt<'_>) -> password_hash::Result<Output>) -> Result<String, ApiError> {
    let failed = |error: password_hash::Error| ApiError::internal(&error);
    let params = params()?;
    let salt = SaltString::encode_b64(&random::<16>()?).map_err(failed)?;
    let hash = PasswordHash {
        algorithm: Algorithm::Argon2id.ident(),
        version: Some(Version::V0x13.into()),
        params: ParamsString::try_from(&params).map_err(failed)?,
        salt: Some(salt.as_salt()),
        hash: Some(output(&params, salt.as_salt()).map_err(failed)?),
    };
    Ok(hash.to_string())
}

/// Returns a hash with random output. It looks like every other hash, but needs no computation.
fn decoy() -> Result<String, ApiError> {
    let output = random::<{ Params::DEFAULT_OUTPUT_LEN }>()?;
    phc(|_, _| Output::new(&output))
}

fn hash(password: &[u8], buffer: &mut Vec<Block>) -> Result<String, ApiError> {
    phc(|params, salt| {
        let argon2 = Argon2::new(Algorithm::Argon2id, Version::V0x13, params.clone());
        compute(&argon2, password, salt, buffer)
    })
}

fn verify(password: &[u8], stored: &str, buffer: &mut Vec<Block>) -> Result<bool, ApiError> {
    let mut right = || -> password_hash::Result<bool> {
        let stored = PasswordHash::new(stored)?;
        let (Some(salt), Some(expected)) = (stored.salt, stored.hash) else {
            return Err(password_hash::Error::PhcStringField);
        };
        // Uses the parameters of the stored hash, so that those of new hashes can be raised later.
        let version = stored.version.map(Version::try_from).transpose()?.unwrap_or_default();
        let argon2 = Argon2::new(stored.algorithm.try_into()?, version, Params::try_from(&stored)?);
        // `Output` compares in constant time.
        Ok(compute(&argon2, password, salt, buffer)? == expected)
    };
    right().map_err(|error| ApiError::internal(&error))
}

fn compute(
    argon2: &Argon2<'_>,
    password: &[u8],
    salt: Salt<'_>,
    buffer: &mut Vec<Block>,
) -> password_hash::Result<Output> {
    let mut decoded = [0; Salt::MAX_LENGTH];
    let salt = salt.decode_b64(&mut decoded)?;
    let params = argon2.params();
    buffer.resize(params.block_count(), Block::new());
    Output::init_with(params.output_len().unwrap_or(Params::DEFAULT_OUTPUT_LEN), |output| {
        Ok(argon2.hash_password_into_with_memory(password, salt, output, buffer.as_mut_slice())?)
    })
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    const HERE: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

    #[tokio::test]
    async fn the_right_password_verifies_and_nothing_else() {
        let passwords = Passwords::new(HashLimits::default(), Arc::default()).unwrap();
        let stored = passwords.hash("correct horse".to_owned(), HERE).await.unwrap();
        assert!(stored.starts_with("$argon2id$v=19$m=19456,t=2,p=1$"), "{stored}");
        assert!(passwords.verify("correct horse".to_owned(), Some(stored.clone()), HERE).await.unwrap());
        assert!(!passwords.verify("wrong horse".to_owned(), Some(stored), HERE).await.unwrap());
        assert!(!passwords.verify("correct horse".to_owned(), None, HERE).await.unwrap());
    }

    #[tokio::test]
    async fn rove_7_3_5_a_hash_of_an_older_release_matches_other_forms() {
        let passwords = Passwords::new(HashLimits::default(), Arc::default()).unwrap();
        let composed = "K\u{f6}lner Dom";
        let decomposed = "Ko\u{308}lner Dom";
        for (set, typed, is_right) in [
            (decomposed, composed, true),
            (composed, decomposed, true),
            ("\u{feff}K\u{f6}lner\u{a0}Do\u{308}m\r", "\u{feff}K\u{f6}lner\u{a0}Do\u{308}m\r", true),
            (composed, "Kolner Dom", false),
            (composed, "k\u{f6}lner Dom", false),
            (composed, "K\u{f6}lner Dom ", false),
        ] {
            let stored = hash(set.as_bytes(), &mut Vec::new()).unwrap();
            assert_eq!(passwords.verify(typed.to_owned(), Some(stored), HERE).await, Ok(is_right), "{typed:?}");
        }
        let counts = ["plain ascii", composed, decomposed, "\u{f6}o\u{308}"].map(|typed| forms(typed.to_owned()).len());
        assert_eq!(counts, [1, 2, 2, 3]);
    }

    #[test]
    fn a_new_password_is_hashed_in_its_normal_form() {
        assert_eq!(to_hash("Ko\u{308}lner\u{a0}Dom").unwrap(), "K\u{f6}lner Dom");
    }

    #[tokio::test]
    async fn rove_7_2_1_the_password_of_an_unknown_handle_is_hashed_too() {
        let stored = hash(b"correct horse", &mut Vec::new()).unwrap();
        // Without slots both are rejected, so both need a hash. The parameters are compared below.
        let none = Passwords::new(HashLimits { concurrent: 0, queued: 0 }, Arc::default()).unwrap();
        for stored in [Some(stored.clone()), None] {
            let refused = none.verify("correct horse".to_owned(), stored, HERE).await.unwrap_err();
            assert_eq!(refused.code(), ErrorCode::Busy);
        }
        let parameters = |hash: &str| hash.split('$').take(4).map(str::to_owned).collect::<Vec<_>>();
        assert_eq!(parameters(&none.0.decoy), parameters(&stored));
    }

    #[tokio::test]
    async fn hashes_beyond_the_queue_are_rejected_as_busy() {
        let limits = HashLimits { concurrent: 1, queued: 1 };
        let passwords = Passwords::new(limits, Arc::default()).unwrap();
        let hashes = (0..8).map(|number| passwords.hash(format!("password {number}"), HERE));
        let results = futures::future::join_all(hashes).await;
        let busy = results.iter().filter(|result| result.as_ref().is_err_and(|e| e.code() == ErrorCode::Busy)).count();
        assert_eq!((results.len() - busy, busy), (2, 6));
        assert_eq!(passwords.load(), 0);
        passwords.hash("after the queue is empty".to_owned(), HERE).await.unwrap();
        passwords.set_limits(HashLimits { concurrent: 0, queued: 0 });
        assert!(passwords.hash("without any slots".to_owned(), HERE).await.is_err());
    }
    #[tokio::test]
    async fn parallel_hashes_share_a_limited_number_of_buffers() {
        let passwords = Passwords::new(HashLimits { concurrent: 2, queued: 64 }, Arc::default()).unwrap();
        assert_eq!(passwords.0.buffers.0.lock().len(), 0, "no buffers before the first log-in");
        let wrong = (0..12).map(|number| passwords.verify(format!("password {number}"), None, HERE));
        assert!(futures::future::join_all(wrong).await.into_iter().all(|result| result == Ok(false)));
        let buffers = passwords.0.buffers.0.lock();
        assert!((1..=2).contains(&buffers.len()), "{} buffers", buffers.len());
        assert!(buffers.iter().all(|buffer| buffer.capacity() == MEMORY_KIB as usize));
    }

    #[test]
    fn a_hash_made_with_other_parameters_is_verified_with_them() {
        // From the reference implementation: echo -n password | argon2 somesalt -id -t 2 -m 16 -p 1
        let stored = "$argon2id$v=19$m=65536,t=2,p=1$c29tZXNhbHQ$CTFhFdXPJO1aFaMaO6Mm5c8y7cJHAph8ArZWb2GRPPc";
        let mut buffer = Vec::new();
        assert_eq!(verify(b"passwort", stored, &mut buffer), Ok(false));
        assert_eq!(verify(b"password", stored, &mut buffer), Ok(true), "the buffer is reused");
        assert!(verify(b"password", "$argon2id$v=19$m=65536,t=2,p=1$c29tZXNhbHQ", &mut buffer).is_err());
    }
}
