//! What each account may send on one node, in its sessions and to the HTTP API.

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use rove_core::streams::{QuotaClass, Refusal};
use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::registry::ErrorCode;

use super::quotas::Quotas;
use super::table::{
    APP_REQUESTS, ARCHIVE_PARTS, CALLS, CHANGED_MEMBERS, CHANGES, FILE_REQUESTS, KEY_CLAIMS, KEY_UPLOADS, NEW_UPLOADS,
    PEOPLE_SEARCHES, PIECES_PER_REQUEST, POSTED_KIB, POSTS, POSTS_DURING_FLOOD, POSTS_IN_CONVERSATION, PROFILES,
    REPORTS, RETRACTIONS_OVER_QUOTA, SEALED_KIB_OVER_QUOTA, SEARCH_MS, SEARCHED_PEOPLE, STRANGERS, TRANSFER_TOKENS,
    UNKNOWN_ACCOUNTS,
};
use super::{Buckets, Limit, Refusals, TooOften};

#[derive(Debug)]
pub struct AccountLimits {
    enabled: AtomicBool,
    tables: Mutex<Tables>,
    refusals: Arc<Refusals>,
}

/// Why an account may not ask these strangers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TooManyStrangers {
    ForNow(TooOften),
    /// They are more than the burst, so waiting does not help.
    AtOnce,
}

impl From<TooManyStrangers> for Refusal {
    fn from(too_many: TooManyStrangers) -> Self {
        match too_many {
            TooManyStrangers::ForNow(wait) => wait.into(),
            TooManyStrangers::AtOnce => ErrorCode::LimitExceeded.into(),
        }
    }
}

#[derive(Debug)]
struct Tables {
    posts: Buckets<AccountId>,
    posted_kib: Buckets<AccountId>,
    calls: Buckets<AccountId>,
    app_requests: Buckets<AccountId>,
    streamed_pieces: Buckets<AccountId>,
    conversations: Buckets<ConversationId>,
    during_flood: Buckets<AccountId>,
    changes: Buckets<AccountId>,
    unknown: Buckets<AccountId>,
    people_searches: Buckets<AccountId>,
    strangers: Buckets<AccountId>,
    reports: Buckets<AccountId>,
    search_ms: Buckets<AccountId>,
    profiles: Buckets<AccountId>,
    key_uploads: Buckets<AccountId>,
    key_claims: Buckets<AccountId>,
    archive_parts: Buckets<AccountId>,
    file_requests: Buckets<AccountId>,
    new_uploads: Buckets<AccountId>,
    transfer_tokens: Buckets<AccountId>,
    quotas: Quotas,
    retractions_over_quota: Buckets<AccountId>,
    sealed_kib_over_quota: Buckets<AccountId>,
}

impl AccountLimits {
    pub fn new(enabled: bool, refusals: Arc<Refusals>) -> Self {
        let tables = Tables {
            posts: Buckets::new(POSTS),
            posted_kib: Buckets::new(POSTED_KIB),
            calls: Buckets::new(CALLS),
            app_requests: Buckets::new(APP_REQUESTS),
            streamed_pieces: Buckets::new(APP_REQUESTS),
            conversations: Buckets::new(POSTS_IN_CONVERSATION),
            during_flood: Buckets::new(POSTS_DURING_FLOOD),
            changes: Buckets::new(CHANGES),
            unknown: Buckets::new(UNKNOWN_ACCOUNTS),
            people_searches: Buckets::new(PEOPLE_SEARCHES),
            strangers: Buckets::new(STRANGERS),
            reports: Buckets::new(REPORTS),
            search_ms: Buckets::new(SEARCH_MS),
            profiles: Buckets::new(PROFILES),
            key_uploads: Buckets::new(KEY_UPLOADS),
            key_claims: Buckets::new(KEY_CLAIMS),
            archive_parts: Buckets::new(ARCHIVE_PARTS),
            file_requests: Buckets::new(FILE_REQUESTS),
            new_uploads: Buckets::new(NEW_UPLOADS),
            transfer_tokens: Buckets::new(TRANSFER_TOKENS),
            quotas: Quotas::default(),
            retractions_over_quota: Buckets::new(RETRACTIONS_OVER_QUOTA),
            sealed_kib_over_quota: Buckets::new(SEALED_KIB_OVER_QUOTA),
        };
        Self { enabled: AtomicBool::new(enabled), tables: Mutex::new(tables), refusals }
    }

    pub fn set_enabled(&self, enabled: bool) {
        self.enabled.store(enabled, Ordering::Relaxed);
    }

    /// Counts a message with a body of `bytes`.
    pub fn post(&self, account: AccountId, to: ConversationId, bytes: usize, now_ms: u64) -> Result<(), TooOften> {
        self.append(account, Some(to), QuotaClass::Content, bytes, now_ms)
    }

    /// Counts a commit like a post. Its conversation is not known yet.
    pub fn commit(&self, account: AccountId, bytes: usize, now_ms: u64) -> Result<(), TooOften> {
        self.append(account, None, QuotaClass::PossibleRetraction, bytes.min(rove_protocol::limits::COMMIT), now_ms)
    }

    /// Counts a post of any kind, or a commit.
    pub fn append(
        &self,
        account: AccountId,
        to: Option<ConversationId>,
        class: QuotaClass,
        bytes: usize,
        now_ms: u64,
    ) -> Result<(), TooOften> {
        if !self.enabled.load(Ordering::Relaxed) {
            return Ok(());
        }
        let tables = &mut *self.tables.lock();
        let quota_ms = tables.quotas.wait(account, now_ms);
        let mut allowance = match class {
            _ if quota_ms == 0 => None,
            QuotaClass::Content => None,
            QuotaClass::Retraction => Some(&mut tables.retractions_over_quota),
            QuotaClass::PossibleRetraction => Some(&mut tables.sealed_kib_over_quota),
        };
        let wait_ms = allowance.as_mut().map_or(quota_ms, |buckets| buckets.wait(&account, now_ms).min(quota_ms));
        self.refusals.unless_free(Limit::PostedInDay, wait_ms)?;
        let posts = tables.posts.wait(&account, now_ms);
        let data = tables.posted_kib.wait(&account, now_ms);
        self.refusals.unless_free(if posts >= data { Limit::Posts } else { Limit::PostedData }, posts.max(data))?;
        if let Some(to) = to {
            if tables.conversations.wait(&to, now_ms) > 0 {
                self.refusals.unless_free(Limit::PostsInConversation, tables.during_flood.wait(&account, now_ms))?;
                tables.during_flood.take(account, now_ms);
            }
            tables.conversations.take(to, now_ms);
        }
        let kib = (bytes as u64).div_ceil(1_024);
        if let Some(buckets) = allowance {
            buckets.take_many(account, kib, now_ms);
        }
        tables.quotas.count(account, bytes as u64);
        tables.posts.take(account, now_ms);
        tables.posted_kib.take_many(account, kib, now_ms);
        Ok(())
    }

    /// Counts each mention of an accepted post as a further post, because it writes a row.
    pub fn mentioned(&self, account: AccountId, mentions: usize, now_ms: u64) {
        if mentions > 0 && self.enabled.load(Ordering::Relaxed) {
            self.tables.lock().posts.take_many(account, mentions as u64, now_ms);
        }
    }

    /// Counts strangers that an account asks for a conversation, or invites. Allows all or none.
    pub fn ask(&self, account: AccountId, strangers: u64, now_ms: u64) -> Result<(), TooManyStrangers> {
        if strangers == 0 || !self.enabled.load(Ordering::Relaxed) {
            return Ok(());
        }
        if strangers > u64::from(STRANGERS.burst) {
            self.refusals.count(Limit::Strangers);
            return Err(TooManyStrangers::AtOnce);
        }
        let buckets = &mut self.tables.lock().strangers;
        let wait_ms = buckets.wait_for(&account, strangers, now_ms);
        self.refusals.unless_free(Limit::Strangers, wait_ms).map_err(TooManyStrangers::ForNow)?;
        buckets.take_many(account, strangers, now_ms);
        Ok(())
    }

    /// Counts a report to the operators.
    pub fn report(&self, account: AccountId, now_ms: u64) -> Result<(), TooOften> {
        self.take(Limit::Reports, |tables| &mut tables.reports, account, 1, now_ms)
    }

    /// Checks that an account has time left for a search of messages.
    pub fn scan(&self, account: AccountId, now_ms: u64) -> Result<(), TooOften> {
        self.take(Limit::SearchTime, |tables| &mut tables.search_ms, account, 0, now_ms)
    }

    /// Counts the time that a search of messages has taken.
    pub fn scanned(&self, account: AccountId, time: Duration, now_ms: u64) {
        if self.enabled.load(Ordering::Relaxed) {
            let ms = u32::try_from(time.as_millis()).unwrap_or(u32::MAX);
            self.tables.lock().search_ms.take_many(account, ms.into(), now_ms);
        }
    }

    /// Counts a change of the name, the status or the avatar.
    pub fn profile(&self, account: AccountId, now_ms: u64) -> Result<(), TooOften> {
        self.take(Limit::Profiles, |tables| &mut tables.profiles, account, 1, now_ms)
    }

    pub fn put_keys(&self, account: AccountId, now_ms: u64) -> Result<(), TooOften> {
        self.take(Limit::KeyUploads, |tables| &mut tables.key_uploads, account, 1, now_ms)
    }

    /// Counts a claim of key packages. An empty one is an entry of the log too.
    pub fn claim_keys(&self, account: AccountId, devices: usize, now_ms: u64) -> Result<(), TooOften> {
        self.take(Limit::KeyClaims, |tables| &mut tables.key_claims, account, devices.max(1) as u64, now_ms)
    }

    pub fn archive_part(&self, account: AccountId, now_ms: u64) -> Result<(), TooOften> {
        self.take(Limit::ArchiveParts, |tables| &mut tables.archive_parts, account, 1, now_ms)
    }

    pub fn app_request(&self, backend: AccountId, now_ms: u64) -> Result<(), TooOften> {
        self.take(Limit::AppRequests, |tables| &mut tables.app_requests, backend, 1, now_ms)
    }

    /// A bucket gains at most one token a millisecond, so this one has a faster clock.
    pub fn streamed_piece(&self, backend: AccountId, now_ms: u64) -> Result<(), TooOften> {
        self.take(Limit::StreamedPieces, |tables| &mut tables.streamed_pieces, backend, 1, now_ms * PIECES_PER_REQUEST)
    }

    pub fn file_request(&self, account: AccountId, now_ms: u64) -> Result<(), TooOften> {
        self.take(Limit::FileRequests, |tables| &mut tables.file_requests, account, 1, now_ms)
    }

    pub fn new_upload(&self, account: AccountId, now_ms: u64) -> Result<(), TooOften> {
        self.take(Limit::NewUploads, |tables| &mut tables.new_uploads, account, 1, now_ms)
    }

    pub fn transfer_token(&self, account: AccountId, now_ms: u64) -> Result<(), TooOften> {
        self.take(Limit::TransferTokens, |tables| &mut tables.transfer_tokens, account, 1, now_ms)
    }

    /// Counts a new group, a change of members, or a block.
    pub fn change(&self, account: AccountId, members: usize, now_ms: u64) -> Result<(), TooOften> {
        self.take(Limit::Changes, |tables| &mut tables.changes, account, 1 + (members / CHANGED_MEMBERS) as u64, now_ms)
    }

    /// Counts a search that has not found `unknown` of its accounts. Over the limit, a search that
    /// has found all is refused too. Otherwise the refusal would tell which accounts exist.
    pub fn search(&self, account: AccountId, unknown: usize, now_ms: u64) -> Result<(), TooOften> {
        self.take(Limit::UnknownAccounts, |tables| &mut tables.unknown, account, unknown as u64, now_ms)
    }

    /// Counts a search for people before it begins.
    pub fn find_people(&self, account: AccountId, now_ms: u64) -> Result<(), TooOften> {
        self.take(Limit::PeopleSearches, |tables| &mut tables.people_searches, account, 1, now_ms)
    }

    /// Counts the rows that a search for people has read.
    pub fn read_people(&self, account: AccountId, rows: usize, now_ms: u64) {
        if rows >= SEARCHED_PEOPLE && self.enabled.load(Ordering::Relaxed) {
            self.tables.lock().people_searches.take_many(account, (rows / SEARCHED_PEOPLE) as u64, now_ms);
        }
    }

    /// Takes all tokens if there is one, and later calls wait for the rest. This suits limits whose
    /// burst is larger than any single action.
    fn take(
        &self,
        limit: Limit,
        table: impl FnOnce(&mut Tables) -> &mut Buckets<AccountId>,
        account: AccountId,
        tokens: u64,
        now_ms: u64,
    ) -> Result<(), TooOften> {
        if !self.enabled.load(Ordering::Relaxed) {
            return Ok(());
        }
        let mut tables = self.tables.lock();
        let buckets = table(&mut tables);
        self.refusals.unless_free(limit, buckets.wait(&account, now_ms))?;
        if tokens > 0 {
            buckets.take_many(account, tokens, now_ms);
        }
        Ok(())
    }

    /// Returns the accounts that have posted much since the last call, with the number of bytes.
    pub fn take_posted(&self) -> Vec<(AccountId, u64)> {
        self.tables.lock().quotas.report()
    }

    /// Sets which accounts have reached their quota on `day`.
    pub fn set_over_quota(&self, day: u64, over: HashSet<AccountId>) {
        self.tables.lock().quotas.set_over(day, over);
    }

    /// Counts an action as `calls` requests.
    pub fn call(&self, account: AccountId, calls: u64, now_ms: u64) -> Result<(), TooOften> {
        self.take(Limit::Calls, |tables| &mut tables.calls, account, calls, now_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_000_000_000;
    const ALICE: AccountId = AccountId(1);
    const CHAT: ConversationId = ConversationId([1; 16]);

    /// Posts for `seconds` as fast as the limits allow. Returns the number of posts.
    fn flood(limits: &AccountLimits, bytes: usize, seconds: u64) -> u64 {
        let mut posts = 0;
        for ms in 0..seconds * 1_000 {
            while limits.post(ALICE, CHAT, bytes, NOW + ms).is_ok() {
                posts += 1;
            }
        }
        posts
    }

    #[test]
    fn each_mention_counts_as_a_post() {
        let limits = AccountLimits::new(true, Arc::default());
        limits.mentioned(ALICE, 64, NOW);
        let left = (0..999).take_while(|_| limits.post(ALICE, CHAT, 1, NOW).is_ok()).count();
        assert_eq!(left + 64, POSTS.burst as usize);
    }

    #[test]
    fn a_flood_is_limited_by_posts_and_by_bytes() {
        for (bytes, expected) in [(1, 500 + 10 * 50), (16 * 1_024, 256 + 10 * 200 / 16)] {
            let limits = AccountLimits::new(true, Arc::default());
            let posts = flood(&limits, bytes, 10);
            assert!(posts.abs_diff(expected) <= 2, "{posts} posts of {bytes} bytes instead of {expected}");
            assert!(limits.post(AccountId(2), CHAT, bytes, NOW).is_ok(), "other accounts are not affected");
        }
    }

    #[test]
    fn a_flood_of_many_accounts_in_one_conversation_silences_nobody() {
        let limits = AccountLimits::new(true, Arc::default());
        let posts = |account, to| (0..999).take_while(|_| limits.post(AccountId(account), to, 1, NOW).is_ok()).count();
        assert_eq!((2..22).map(|account| posts(account, CHAT)).sum::<usize>(), 2_000 + 16 * 10);
        assert!((0..60).all(|second| limits.post(ALICE, CHAT, 1, NOW + second * 1_000).is_ok()));
        assert_eq!(posts(99, ConversationId([2; 16])), 500);
    }

    #[test]
    fn trying_ids_ends_all_searches_of_an_account_for_a_while() {
        let limits = AccountLimits::new(true, Arc::default());
        assert!((0..10_000).all(|_| limits.search(ALICE, 0, NOW).is_ok()));
        assert_eq!((0..99).take_while(|_| limits.search(ALICE, 250, NOW).is_ok()).count(), 8);
        assert_eq!(limits.search(ALICE, 0, NOW), Err(TooOften(UNKNOWN_ACCOUNTS.every_ms)));
    }

    #[test]
    fn a_search_for_people_costs_by_its_size_and_delays_no_other_request() {
        let limits = AccountLimits::new(true, Arc::default());
        let search = |_: &u32| limits.find_people(ALICE, NOW).map(|()| limits.read_people(ALICE, 10_000, NOW)).is_ok();
        assert_eq!((0..999).take_while(search).count(), 29);
        assert!(limits.call(ALICE, 1, NOW).is_ok() && limits.find_people(AccountId(2), NOW).is_ok());
    }

    #[test]
    fn no_request_asks_more_strangers_than_are_left() {
        let limits = AccountLimits::new(true, Arc::default());
        let burst = u64::from(STRANGERS.burst);
        let every_ms = STRANGERS.every_ms;
        assert_eq!(limits.ask(ALICE, burst + 1, NOW), Err(TooManyStrangers::AtOnce));
        assert_eq!(limits.ask(ALICE, burst - 1, NOW), Ok(()));
        assert_eq!(limits.ask(ALICE, 3, NOW), Err(TooManyStrangers::ForNow(TooOften(2 * every_ms))));
        assert_eq!(limits.ask(ALICE, 3, NOW + 2 * every_ms), Ok(()), "a refusal takes nothing");
        assert_eq!(limits.ask(ALICE, 0, NOW), Ok(()));
    }

    #[test]
    fn an_expensive_action_counts_as_many_requests() {
        let limits = AccountLimits::new(true, Arc::default());
        let large = (0..10_000).take_while(|_| limits.call(ALICE, 10, NOW).is_ok()).count();
        assert_eq!(large, CALLS.burst as usize / 10);
    }

    #[test]
    fn searches_without_pause_get_a_quarter_of_a_core_and_use_no_other_limit() {
        let limits = AccountLimits::new(true, Arc::default());
        let mut now_ms = NOW;
        let mut scanned_ms = 0_u64;
        while now_ms < NOW + 1_000_000 {
            if let Err(TooOften(wait_ms)) = limits.scan(ALICE, now_ms) {
                assert!(limits.scan(AccountId(2), now_ms).is_ok() && limits.post(ALICE, CHAT, 1, now_ms).is_ok());
                now_ms += wait_ms;
            } else {
                (now_ms, scanned_ms) = (now_ms + 50, scanned_ms + 50);
                limits.scanned(ALICE, Duration::from_millis(50), now_ms);
            }
        }
        assert!(scanned_ms.abs_diff(60_000 + 250_000) < 1_000, "{scanned_ms} ms");
    }

    #[test]
    fn commits_use_up_the_posted_data_and_count_for_the_quota() {
        let limits = AccountLimits::new(true, Arc::default());
        assert_eq!((0..999).take_while(|_| limits.commit(ALICE, 500_000, NOW).is_ok()).count(), 9);
        assert!(limits.post(ALICE, CHAT, 1, NOW).is_err());
        assert_eq!(limits.take_posted(), [(ALICE, 9 * 500_128)]);
    }

    #[test]
    fn retractions_pass_the_quota_but_cannot_fill_the_log() {
        let limits = AccountLimits::new(true, Arc::default());
        limits.set_over_quota(0, HashSet::from([ALICE]));
        let hour_ms = 3_600_000;
        let passed = |class, hour: u64| {
            let times = (hour * hour_ms..(hour + 1) * hour_ms).step_by(20);
            times.filter(|now_ms| limits.append(ALICE, Some(CHAT), class, 30, *now_ms).is_ok()).count() as u64
        };
        assert_eq!(passed(QuotaClass::Content, 0), 0);
        for (class, rate, hour) in [
            (QuotaClass::PossibleRetraction, SEALED_KIB_OVER_QUOTA, 1),
            (QuotaClass::Retraction, RETRACTIONS_OVER_QUOTA, 2),
        ] {
            assert!(passed(class, hour).abs_diff(u64::from(rate.burst) + hour_ms / rate.every_ms) <= 1, "{class:?}");
        }
    }

    #[test]
    fn claims_suffice_to_start_the_largest_group_many_times() {
        let limits = AccountLimits::new(true, Arc::default());
        assert_eq!((0..9_999).take_while(|_| limits.claim_keys(ALICE, 50, NOW).is_ok()).count(), 25 * 800 / 50);
    }

    #[test]
    fn disabled_limits_allow_everything() {
        let limits = AccountLimits::new(false, Arc::default());
        assert!((0..10_000).all(|_| limits.post(ALICE, CHAT, 1, NOW).is_ok() && limits.call(ALICE, 1, NOW).is_ok()));
        limits.set_enabled(true);
        assert_eq!((0..10_000).take_while(|_| limits.call(ALICE, 1, NOW).is_ok()).count(), CALLS.burst as usize);
    }
}
