//! Files in the timeline and in the input.

use rove_client::{AttachedFile, FileInfo, FileKind, Pixels};
use rove_protocol::file::{FileHash, FileRef};

use super::*;
use crate::files::Chosen;
use crate::files::tests::info;
use crate::ui::picture::{Palette, PictureId};
use crate::ui::state::{FileAction, Outgoing};

const PAGE: &str = "https://lunch.example/menu";

fn file(number: u8, info: FileInfo) -> AttachedFile {
    AttachedFile { file: FileRef { sha256: FileHash([number; 32]), size: info.size }, info }
}

fn with_files() -> State {
    let photo =
        FileInfo { preview_size: 900, width: 800, height: 200, ..info(FileKind::Picture, "boat.jpg", 1_200_000) };
    let page = FileInfo { url: PAGE.into(), description: "Soup and noodles".into(), ..info(FileKind::Link, "Menu", 0) };
    let documents = [("plan.pdf", 30_000), ("costs.ods", 900)];
    let documents = (3..).zip(documents).map(|(number, (name, size))| file(number, info(FileKind::File, name, size)));
    let items = vec![
        Item { files: vec![file(1, photo)], ..item(2, 0, "bob", "Our **boat**") },
        Item { files: vec![file(2, page)], ..item(3, 1, "bob", PAGE) },
        Item { files: documents.collect(), ..item(4, 2, "alice", "") },
        Item {
            files: vec![file(5, info(FileKind::Video, "trip.mp4", 200_000_000))],
            upload: Some((68_000_000, 200_000_000)),
            ..pending(1, 3, "", Mark::Queued)
        },
    ];
    let mut state = state();
    let boat = PictureId::of(&items[0].files[0]);
    state.show(pane(items));
    (state.palette, state.files.previews_pages) = (Some(Palette::Full), true);
    state.files.pictures.insert(boat, Pixels { width: 1, height: 2, rgb: vec![9, 8, 7, 1, 2, 3] }.into());
    state
}

fn chosen(path: &str) -> Chosen {
    Chosen { path: path.into(), as_file: false }
}

fn control(state: &mut State, key: char) -> Option<Action> {
    press(state, KeyCode::Char(key), KeyModifiers::CONTROL)
}

fn sends(text: &str, files: Vec<Chosen>) -> Action {
    FileAction::Send(Outgoing { text: text.into(), reply_to: None, formatted: true, files }).into()
}

#[test]
fn files_show_their_names_sizes_previews_and_progress() {
    let mut state = with_files();
    state.attach(vec![chosen("/home/alice/map.png")]);
    state.files.download = Some((1_000, 30_000));
    golden("files", &state);
}

#[test]
fn the_pictures_of_an_album_are_side_by_side() {
    let photo = |(number, (width, height))| {
        file(number, FileInfo { preview_size: 900, width, height, ..info(FileKind::Picture, "a.jpg", 9_000) })
    };
    let files = (1..).zip([(4, 3), (3, 4), (4, 3), (16, 9), (1, 1)]).map(photo).collect();
    let mut state = with_files();
    state.show(pane(vec![Item { files, ..item(2, 0, "bob", "The trip") }]));
    state.resize(100, 32);
    golden("album", &state);
    for columns in (20..200).step_by(7) {
        state.resize(columns, 32);
        let rows = text(&state).lines().filter(|line| line.contains('░')).count();
        assert!(rows <= 10, "{rows} rows in {columns} columns");
    }
}

#[test]
fn a_copy_of_a_file_with_other_claims_does_not_share_its_picture() {
    type Change = fn(&mut FileInfo);
    let claims: [(Change, bool); 4] = [
        (|info| info.name = "copy.jpg".into(), true),
        (|info| info.sketch = "false".into(), false),
        (|info| info.key.0[0] ^= 1, false),
        (|info| info.preview_size = 1, false),
    ];
    let state = with_files();
    for (change, is_shared) in claims {
        let mut copy = state.pane.as_ref().unwrap().items[0].files[0].clone();
        change(&mut copy.info);
        assert_eq!(state.files.pictures.contains_key(&PictureId::of(&copy)), is_shared, "{copy:?}");
    }
}

#[test]
fn a_picture_keeps_its_colours_when_it_is_selected() {
    let mut state = with_files();
    keys(&mut state, "↑↑↑↑");
    assert!(highlighted(&state).contains("boat.jpg") && !highlighted(&state).contains('▀'));
    let terminal = draw(&state);
    let first = terminal.backend().buffer().content().iter().find(|cell| cell.symbol() == "▀").unwrap();
    assert_eq!((first.fg, first.bg), (Color::Rgb(9, 8, 7), Color::Rgb(9, 8, 7)));
}

#[test]
fn without_enough_colours_a_picture_has_only_its_description() {
    let mut state = with_files();
    state.palette = None;
    assert!(text(&state).contains("[picture, 1.2 MB] boat.jpg") && !text(&state).contains('▀'));
}

#[test]
fn hostile_files_cannot_control_the_terminal() {
    let hostile = "a\x1b]52;c;eA==\x07\u{9b}2J\u{202e}\n";
    let mut state = with_files();
    let files = [FileKind::Picture, FileKind::Link, FileKind::File].map(|kind| {
        let url = hostile.to_owned();
        let description = hostile.to_owned();
        file(1, FileInfo { url, description, preview_size: 1, width: u32::MAX, ..info(kind, hostile, u64::MAX) })
    });
    state.set_items(vec![Item { files: files.into(), ..item(2, 0, "bob", hostile) }]);
    state.attach(vec![chosen(hostile)]);
    for (pressed, size) in [("", (80, 24)), ("", (20, 8)), ("↑w", (80, 24))] {
        state.resize(size.0, size.1);
        keys(&mut state, pressed);
        let screen = text(&state).replace('\n', "");
        assert!(!screen.contains(|letter: char| letter.is_control() || letter == '\u{202e}'), "{screen:?}");
    }
    assert!(text(&state).contains("Save which file?"));
}

#[test]
fn attached_files_are_sent_with_or_without_a_caption() {
    let mut state = with_files();
    let unchanged = Chosen { as_file: true, ..chosen("my  map.png") };
    assert_eq!(keys(&mut state, "/file my  map.png\n"), Some(FileAction::Attach(vec![unchanged]).into()));
    assert_eq!(keys(&mut state, "/attach ~/ma\t"), Some(FileAction::Complete("~/ma".into()).into()));
    state.input.take();
    state.attach(vec![chosen("a"), chosen("b")]);
    control(&mut state, 'o');
    assert_eq!(keys(&mut state, "\n"), Some(sends("", vec![chosen("a")])));
    state.attach(vec![chosen("c")]);
    assert_eq!(keys(&mut state, "look\n"), Some(sends("look", vec![chosen("c")])));
    assert_eq!(keys(&mut state, "\n"), None);
}

#[test]
fn a_file_that_may_keep_its_location_is_named_until_it_is_removed() {
    let mut state = with_files();
    state.resize(120, 24);
    state.attach(vec![chosen("a.txt"), chosen("b.avi")]);
    state.warn_of_locations(vec![(chosen("b.avi"), "the reason".to_owned())]);
    assert!(text(&state).contains("the reason"));
    keys(&mut state, "look");
    assert!(text(&state).contains("possible location? b.avi"));
    control(&mut state, 'o');
    assert!(!text(&state).contains("location"));
}

#[test]
fn attached_files_stay_with_their_conversation() {
    let mut state = with_files();
    state.attach(vec![chosen("secret")]);
    state.attach(vec![chosen("too many"); 16]);
    state.show(Pane::new(id(2)));
    assert_eq!(keys(&mut state, "hi\n"), Some(send("hi")));
    state.show(pane(Vec::new()));
    assert_eq!(state.attached(), [chosen("secret")]);
}

#[test]
fn a_preview_of_a_page_is_sent_only_while_the_user_sees_it() {
    let mut state = with_files();
    let write = |state: &mut State, line: &str| {
        state.input.insert(line);
        state.files.page = Some((PAGE.into(), "Today's menu".into()));
    };
    write(&mut state, PAGE);
    assert!(text(&state).contains("Page (^O removes): Today's menu"));
    assert_eq!(keys(&mut state, "\n"), Some(sends(PAGE, Vec::new())));
    write(&mut state, PAGE);
    control(&mut state, 'o');
    assert_eq!(keys(&mut state, "\n"), Some(send(PAGE)));
    write(&mut state, "https://other.example");
    assert_eq!(keys(&mut state, "\n"), Some(send("https://other.example")));
    write(&mut state, PAGE);
    state.files.previews_pages = false;
    assert_eq!((state.link_to_preview(), keys(&mut state, "\n")), (None, Some(send(PAGE))));
}

#[test]
fn the_user_chooses_which_file_to_open_or_save() {
    let mut state = with_files();
    assert_eq!(keys(&mut state, "↑↑o↓\n"), Some(FileAction::Open(Seq(4), 1).into()));
    assert_eq!(keys(&mut state, "w\n"), Some(FileAction::Save(Seq(4), vec![0, 1], None).into()));
    assert_eq!(keys(&mut state, "↑↑o"), Some(FileAction::Open(Seq(2), 0).into()));
    let first = FileAction::Save(Seq(4), vec![0], Some("/tmp".into()));
    assert_eq!(keys(&mut state, "⎋/save /tmp\n↓\n"), Some(first.into()));
    assert_eq!(keys(&mut state, "↑↑↑ok\n"), Some(send("ok")), "a preview of a page is not a file");
}

#[test]
fn cancelling_ends_a_download_before_an_upload() {
    let mut state = with_files();
    state.files.download = Some((0, 0));
    assert_eq!(control(&mut state, 'x'), Some(FileAction::CancelDownload.into()));
    state.files.download = None;
    assert_eq!(keys(&mut state, "/cancel\n"), Some(Action::Cancel(LocalId(1))));
}
