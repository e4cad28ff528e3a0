//! A client repeats its login at other nodes, and the commands of the requests that it has closed
//! reach the log at any later time.

use proptest::prelude::*;

use super::*;
use crate::apply_version::WITH_GUARDED_SECRETS;

fn log_in(label: &str) -> DirectoryCommand {
    let device = NewDevice { name: String::new(), credentials: credentials(label) };
    let verified = "hash of alice".to_owned();
    DirectoryCommand::AddDevice { account: ALICE, verified, device, idempotency: Some(token("key")) }
}

/// Plays a login. Each number of `closed` is a request that the client has closed after so many
/// answers of the log. `arrivals` says before which commands a late command arrives. Returns
/// whether the secrets of the last request hold in the end.
fn last_secrets_hold(version: u16, closed: &[usize], arrivals: &[bool]) -> bool {
    let mut world = World::with_alice();
    world.run(&DirectoryCommand::RaiseApplyVersion { version, members: 0 });
    let mut arrivals = arrivals.iter();
    let mut late = Vec::new();
    let mut device = PHONE;
    for (request, answers) in closed.iter().chain([&usize::MAX]).enumerate() {
        let label = format!("request {request}");
        let mut next = Some(log_in(&label));
        for _ in 0..*answers {
            let Some(command) = next.take() else { break };
            if arrivals.next() == Some(&true)
                && let Some(late) = late.pop()
            {
                world.run(&late);
            }
            match world.run(&command) {
                DirectoryOutcome::SignedIn { device: signed_in, .. } => {
                    device = signed_in;
                    break;
                }
                DirectoryOutcome::Repeated { device: first, .. } => device = first,
                outcome => assert_eq!(outcome, DirectoryOutcome::Overtaken),
            }
            let previous = world.rows.device(device).unwrap().unwrap().secret;
            let credentials = credentials(&label);
            next = Some(DirectoryCommand::ReplaceSecrets { account: ALICE, device, previous, credentials });
        }
        late.extend(next);
    }
    for command in late {
        world.run(&command);
    }
    assert_eq!(world.rows.devices_of(ALICE).unwrap().len(), 2, "all requests mean one device");
    let last = format!("request {}", closed.len());
    world.rows.device(device).unwrap().unwrap().secret == credentials(&last).secret
        && world.has_access(&format!("{last} access"))
}

proptest! {
    #[test]
    fn a_late_log_in_never_replaces_the_secrets_of_its_repeat(
        closed in prop::collection::vec(0..4_usize, 0..5),
        arrivals in prop::collection::vec(any::<bool>(), 0..12),
    ) {
        prop_assert!(last_secrets_hold(WITH_GUARDED_SECRETS, &closed, &arrivals));
    }
}

#[test]
fn up_to_apply_version_10_a_late_log_in_replaces_the_secrets() {
    assert!(!last_secrets_hold(WITH_GUARDED_SECRETS - 1, &[0], &[]));
}
