//! Removed devices after a restore.

use rove_client_core::client::{Answer, Command, Event, PasswordChange};
use rove_client_core::storage::memory::MemoryStore;
use rove_client_core::storage::store::Loaded;
use rove_protocol::ids::DeviceId;
use rove_protocol::message::Restore;
use rove_protocol::registry::{ErrorCode, StreamType};

use super::shell::{Shell, welcome};

/// The id of a device, and the time of its login.
type Login = (u64, u64);

/// A client, its stored decisions, and the directory of a server that assigns ids again.
struct Household {
    shell: Shell,
    stored: MemoryStore,
    devices: Vec<Login>,
    restored_ms: u64,
    /// The calls with this method fail.
    refused: &'static str,
    /// True if the server only pretends to revoke.
    lies: bool,
    requests: usize,
}

impl Household {
    fn new() -> Self {
        let devices = vec![(1, 1), (2, 2), (3, 3)];
        let shell = Shell::new(&["a"]);
        Self { shell, stored: MemoryStore::default(), devices, restored_ms: 1, refused: "", lies: false, requests: 0 }
    }

    fn restart(&mut self) {
        let now_ms = self.shell.now_ms;
        self.shell =
            Shell::with(&["a"], Loaded { decisions: self.stored.load().unwrap().decisions, ..Loaded::default() });
        self.shell.now_ms = now_ms;
        self.shell.command(0, Command::Start);
        let connection = self.shell.connections[0].0;
        self.shell.handle(Event::Connected { connection, early: None });
        let stream = self.shell.stream(StreamType::Control);
        let bytes = welcome(&[]).to_frame_with(Some(Restore::new(self.restored_ms, 0))).into();
        self.shell.handle(Event::Received { stream, bytes });
        self.run();
    }

    fn run(&mut self) {
        for _ in 0..40 {
            self.shell.handle(Event::Woke);
            while let Some(changes) = self.shell.writes.pop() {
                for change in changes.iter().filter(|change| change.is_durable()) {
                    self.stored.write(change).unwrap();
                }
                self.shell.handle(Event::Stored(Ok(())));
            }
            for (call, request) in self.shell.calls() {
                let answer = self.serve(request.method, &request.path);
                self.shell.answer(call, answer.as_deref().ok_or(ErrorCode::Forbidden));
            }
        }
    }

    fn serve(&mut self, method: &str, path: &str) -> Option<String> {
        self.requests += 1;
        match method {
            _ if method == self.refused => return None,
            "GET" => {
                let all = self.devices.iter().map(|(id, at)| format!(r#"{{"device":{id},"created_ms":{at}}}"#));
                return Some(format!(r#"{{"devices":[{}]}}"#, all.collect::<Vec<_>>().join(",")));
            }
            _ if self.lies => {}
            "PUT" => self.devices.truncate(1),
            _ => self.devices.retain(|(id, _)| path != format!("/v1/devices/{id}")),
        }
        Some(String::new())
    }

    fn command(&mut self, command: Command) -> Option<Answer> {
        self.shell.command(1, command);
        self.run();
        self.shell.done(1).unwrap().ok()
    }
}

fn change_password(log_out_others: bool) -> Command {
    Command::ChangePassword(PasswordChange { password: String::new(), new_password: String::new(), log_out_others })
}

#[test]
fn exactly_the_removed_devices_are_removed_again_after_restores() {
    let mut repeated = 0;
    let mut reused = 0;
    for mut seed in 0..20_u64 {
        let mut below = |end: usize| {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            usize::try_from(seed >> 33).unwrap() % end
        };
        let mut home = Household::new();
        let mut backups = vec![home.devices.clone()];
        let mut removed: Vec<Login> = Vec::new();
        for now in 10..50 {
            let mut expected = home.devices.clone();
            match below(8) {
                0..=2 => {
                    let id = expected.last().unwrap().0 + 1;
                    reused += usize::from(removed.iter().any(|old| old.0 == id));
                    expected.push((id, now));
                    home.devices.push((id, now));
                    backups.push(expected.clone());
                }
                3 if expected.len() > 1 => {
                    let login = expected[1 + below(expected.len() - 1)];
                    removed.push(login);
                    home.command(Command::Revoke(DeviceId(login.0))).unwrap();
                }
                4 => {
                    home.refused = ["", "PUT"][below(2)];
                    if home.command(change_password(true)).is_some() {
                        removed.extend(&expected[1..]);
                    }
                }
                5 => home.restart(),
                _ => {
                    expected.clone_from(&backups[below(backups.len())]);
                    repeated += expected.iter().filter(|login| removed.contains(login)).count();
                    home.devices.clone_from(&expected);
                    home.restored_ms = now;
                    home.restart();
                }
            }
            expected.retain(|login| !removed.contains(login));
            assert_eq!(home.devices, expected);
        }
    }
    assert!(repeated > 50 && reused > 50, "{repeated} {reused}");
}

#[test]
fn a_failed_removal_is_repeated_until_it_succeeds() {
    let mut home = Household { refused: "DELETE", ..Household::new() };
    assert!(home.command(Command::Revoke(DeviceId(2))).is_none());
    home.restart();
    home.refused = "";
    home.shell.now_ms += 5_000;
    home.run();
    assert_eq!(home.devices, [(1, 1), (3, 3)]);
}

#[test]
fn a_refused_list_prevents_no_removal() {
    let mut home = Household { refused: "GET", ..Household::new() };
    home.command(Command::Revoke(DeviceId(2))).unwrap();
    assert_eq!(home.devices, [(1, 1), (3, 3)]);
}

#[test]
fn a_device_that_returns_without_a_named_restore_is_found() {
    let mut home = Household::new();
    home.command(Command::Revoke(DeviceId(3))).unwrap();
    home.restart();
    home.devices.push((3, 3));
    assert!(matches!(home.command(Command::Devices), Some(Answer::Devices(listed)) if listed.len() == 2));
    home.devices.push((3, 3));
    home.shell.now_ms += 86_400_000;
    home.restart();
    assert_eq!(home.devices.len(), 2);
}

#[test]
fn a_server_that_only_pretends_gets_few_requests() {
    let mut home = Household { lies: true, ..Household::new() };
    home.command(change_password(false)).unwrap();
    home.restart();
    assert_eq!(home.requests, 1);
    home.command(Command::Revoke(DeviceId(2))).unwrap();
    home.restart();
    home.restart();
    assert_eq!(home.requests, 5);
    assert!(matches!(home.command(Command::Devices), Some(Answer::Devices(listed)) if listed.len() == 3));
}
