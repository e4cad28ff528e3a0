//! The commands of `rove` for files and avatars.

use std::fs;
use std::path::Path;

use rove_tests::files::write_picture;
use rove_tests::{Rove, Server};
use serde_json::Value;

/// Signs up Alice and Bob, who have written to each other.
fn alice_and_bob(server: &Server, dir: &Path) -> [Rove; 2] {
    let [alice, bob] = ["alice", "bob"].map(|handle| Rove::sign_up(server, dir, handle));
    alice.posts("send bob hello");
    bob.posts("send alice hello");
    [alice, bob]
}

/// Writes a file of several segments, and returns its contents.
fn write_log(path: &Path) -> Vec<u8> {
    let bytes: Vec<u8> = (0..50_000_u32).flat_map(u32::to_be_bytes).collect();
    fs::write(path, &bytes).unwrap();
    bytes
}

/// Returns the messages with files in the output of `rove history --json`.
fn with_files(history: &str) -> Vec<Value> {
    let events = history.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    events.filter(|event| event["files"].is_array()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_script_sends_lists_downloads_and_forwards_files() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let [alice, bob] = alice_and_bob(&server, dir.path());
    let picture = write_picture(dir.path());
    let log = dir.path().join(".\x1b[2Jlog");
    let saved = dir.path().join("saved");
    let bytes = write_log(&log);
    let seq = alice.posts(&format!("send bob --file {} --file {} our trip", picture.display(), log.display()));

    let message = with_files(&bob.prints("history alice --json")).remove(0);
    let files = &message["files"];
    assert!(message["text"] == "our trip" && files[0]["kind"] == "picture" && files[0]["width"] == 16, "{message}");
    let history = bob.prints("history alice");
    assert!(history.contains(&format!("(seq {seq}) [file, 200 kB]")) && !history.contains('\x1b'), "{history:?}");

    let download = format!("download alice {seq} --to {}", saved.display());
    bob.fails(&download, 2, "is not a folder");
    fs::create_dir(&saved).unwrap();
    let paths = bob.prints(&download) + &bob.prints(&format!("{download} --number 2"));
    let paths: Vec<&Path> = paths.lines().map(Path::new).collect();
    assert_eq!((paths.len(), saved.read_dir().unwrap().count()), (3, 3), "no file is replaced: {paths:?}");
    assert_eq!(paths[1], saved.join(files[1]["name"].as_str().unwrap()));
    assert!(paths[1..].iter().all(|path| fs::read(path).unwrap() == bytes));
    bob.fails(&format!("download alice {seq} --stdout"), 2, "choose one");
    bob.fails(&format!("download alice {seq} --number 3"), 2, "no such file");

    let copy = bob.posts(&format!("forward alice {seq} bob"));
    alice.posts(&format!("delete bob {seq}"));
    bob.fails(&download, 2, "no message has this seq");
    assert!(bob.run(&format!("download bob {copy} --number 2 --stdout"), 0).stdout == bytes);
    alice.fails(&format!("send bob --file {}", saved.display()), 2, "is not a file");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_huge_picture_arrives_as_a_file_and_a_damaged_one_gets_advice() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let [alice, bob] = alice_and_bob(&server, dir.path());
    let path = dir.path().join("field.png");
    let header = b"\x89PNG\r\n\x1a\n\0\0\0\x0dIHDR\0\0\x2e\xe0\0\0\x23\x28\x01\0\0\0\0....";
    fs::write(&path, [&header[..], b"\0\0\0\x08tEXt52N 13E!...."].concat()).unwrap();
    let send = format!("send bob --file {}", path.display());
    let seq = alice.posts(&send);
    assert_eq!(with_files(&bob.prints("history alice --json"))[0]["files"][0]["kind"], "file");
    assert_eq!(bob.run(&format!("download alice {seq} --stdout"), 0).stdout, header);

    fs::write(&path, &header[..18]).unwrap();
    alice.fails(&format!("{send} --yes"), 2, "--as-file");
    alice.posts(&format!("{send} --as-file"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_video_loses_its_location_or_needs_consent() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let [alice, bob] = alice_and_bob(&server, dir.path());
    let path = dir.path().join("a.mov");
    let video = b"\0\0\0\x1dmoov\0\0\0\x15udta\0\0\0\x0dlociParis\0\0\0\x08mdat";
    for (bytes, flag, expected) in
        [(&video[..], "", (false, false)), (&video[1..], " --yes", (true, true)), (video, " --as-file", (true, false))]
    {
        fs::write(&path, bytes).unwrap();
        if flag == " --yes" {
            alice.fails(&format!("send bob --file {}", path.display()), 2, "a.mov may keep its location");
        }
        let sent = alice.run(&format!("send bob --json --file {}{flag}", path.display()), 0);
        let seq = &serde_json::from_slice::<Value>(&sent.stdout).unwrap()["seq"];
        let received = bob.run(&format!("download alice {seq} --stdout"), 0).stdout;
        let has = |bytes: &[u8], words| String::from_utf8_lossy(bytes).contains(words);
        assert_eq!((has(&received, "Paris"), has(&sent.stderr, "a.mov may keep its location")), expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_10_7_11_files_above_a_limit_are_refused_without_a_copy() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start_with(dir.path(), "\n[media]\nmax_file_mib = 2\nunposted_mib = 3\n");
    let alice = Rove::sign_up(&server, dir.path(), "alice");
    let with_size = |path: &Path, size| {
        fs::File::options().write(true).create(true).truncate(false).open(path).unwrap().set_len(size).unwrap();
        format!(" --file {}", path.display())
    };
    let large = with_size(&dir.path().join("large"), 3 << 20);
    let half = with_size(&dir.path().join("half"), 2_000_000);
    alice.fails(&format!("send alice{half}{large}"), 5, "large is larger than this server's limit of 2 MiB");
    alice.fails(&format!("send alice{half}{half}"), 5, "together are larger than this server's limit of 3 MiB");
    let outgoing = dir.path().join("alice/rove.db.files/outgoing");
    assert_eq!(outgoing.read_dir().map_or(0, Iterator::count), 0);

    // A picture counts as it is sent: without the bytes after its end.
    alice.posts(&format!("send alice{}", with_size(&write_picture(dir.path()), 3 << 20)));
    assert!(outgoing.exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_command_continues_its_message_and_sends_it_once() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let [alice, bob] = alice_and_bob(&server, dir.path());
    let log = dir.path().join("build.log");
    let bytes = write_log(&log);
    let send = format!("send bob --file {}", log.display());
    server.kill();
    alice.fails(&format!("{send} --timeout 0"), 4, "repeat the command");
    server.restart();
    let seq = alice.posts(&format!("{send} --timeout 60"));
    assert!(bob.run(&format!("download alice {seq} --stdout"), 0).stdout == bytes);

    // The command has finished, so the next one sends a new message.
    let again = alice.posts(&send);
    let messages = with_files(&bob.prints("history alice --json"));
    assert_eq!(messages.iter().map(|message| &message["seq"]).collect::<Vec<_>>(), [seq.0, again.0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_script_sets_and_saves_avatars_and_pictures_of_groups() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let [alice, bob] = alice_and_bob(&server, dir.path());
    let picture = write_picture(dir.path());
    alice.prints("new-group Sailing bob");
    for target in ["alice", "#Sailing"] {
        alice.prints(&format!("avatar {target} --set {}", picture.display()));
        assert!(bob.run(&format!("avatar {target}"), 0).stdout.starts_with(b"\xff\xd8\xff"), "{target}");
        alice.prints(&format!("avatar {target} --remove"));
        bob.fails(&format!("avatar {target}"), 1, "there is no picture");
    }
    bob.fails("avatar alice --remove", 2, "only your own");
}
