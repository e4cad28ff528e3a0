//! The texts of the pages that cover the screen: the help, the members, and lists of choices.

use rove_client::registry::Role;

use super::command;
use super::rich::{self, Piece};
use super::state::{Overlay, Picker};
use crate::group::role_name;
use crate::wrap::{clean_line, cut, pad, wrap};

/// The width of a column of keys in the help. Two fit in 80 columns.
const KEYS_WIDTH: usize = 39;

const KEYS: &[[&str; 2]] = &[
    ["Enter      send", "Tab        to the list and back"],
    ["Alt-Enter  new line (also ^J)", "Space      in the list: options"],
    ["@          mention, or @everyone", "^N ^P ^T   next, previous, find a chat"],
    ["^F         formatting on or off", "^G         unread mention or thread"],
    ["^R ^X      retry, cancel sending", "PgUp PgDn  scroll"],
    ["^A ^E ^W ^U ^K  as in a shell", "Esc        to the newest, leave thread"],
    ["//text     send text with a / first", "^C         quit"],
];

const MESSAGES: &str = "
Up         select a message, then:  r reply  t thread  + react  f forward
           e edit  d delete  p pin  s save  i seen by  q go to quote  ! report
           o open its file  w download its file
Format     *bold*  _italic_  ~struck~  `code`  ```block```  > quote  - item

Type / for a menu that explains and searches these commands:";

/// The contents of a page.
pub(super) struct Sheet {
    pub(super) title: String,
    pub(super) lines: Vec<Vec<Piece>>,
    /// The line of the chosen entry, if the page has choices.
    pub(super) chosen: Option<usize>,
}

pub(super) fn sheet(overlay: &Overlay, columns: usize, rows: usize) -> Sheet {
    let (title, lines) = match overlay {
        Overlay::Help => ("Keys and commands".to_owned(), help(columns)),
        Overlay::Members(all) => (
            format!("Members: {}", all.iter().filter(|(_, role)| *role != Role::None).count()),
            members(all, columns, rows),
        ),
        Overlay::Picture(title, _) => (clean_line(title), Vec::new()),
        Overlay::Picker(picker) => return choices(picker, columns, rows),
    };
    Sheet { title, lines: lines.into_iter().map(|line| vec![Piece::plain(line)]).collect(), chosen: None }
}

fn choices(picker: &Picker, columns: usize, rows: usize) -> Sheet {
    let mut lines = vec![Vec::new()];
    if !picker.text.is_empty() {
        lines.extend(rich::wrap(&rove_client::spans(&picker.text, false), columns, ""));
        lines.truncate(rows - 1 - picker.choices.len().min(rows / 2));
        lines.push(Vec::new());
    }
    let first = (picker.at + 1).saturating_sub(rows - lines.len());
    let chosen = (!picker.choices.is_empty()).then(|| lines.len() + picker.at - first);
    let labels = picker.choices.iter().skip(first).map(|(label, _)| cut(&clean_line(label), columns, "..."));
    lines.extend(labels.map(|label| vec![Piece::plain(label)]));
    Sheet { title: clean_line(&picker.title), lines, chosen }
}

fn help(columns: usize) -> Vec<String> {
    let keys = KEYS.iter().map(|[left, right]| {
        if columns < 2 * KEYS_WIDTH { format!("{left}\n{right}") } else { pad(left, KEYS_WIDTH) + right }
    });
    let commands = command::SECTIONS.iter().map(|(section, entries)| {
        let names: Vec<&str> = entries.iter().map(|(name, ..)| *name).collect();
        format!("{section:<11}/{}", names.join(" /"))
    });
    keys.chain([MESSAGES.to_owned()]).chain(commands).flat_map(|text| wrap(&text, columns)).collect()
}

fn members(all: &[(String, Role)], columns: usize, rows: usize) -> Vec<String> {
    let mut lines = vec!["Admins can /add @HANDLE, /remove @HANDLE and set a /role. Everybody can /leave.".to_owned()];
    for same in all.chunk_by(|one, next| one.1 == next.1) {
        let handles: Vec<&str> = same.iter().map(|(handle, _)| handle.as_str()).collect();
        lines.push(String::new());
        let role = if same[0].1 == Role::None { "invited" } else { role_name(same[0].1) };
        lines.extend(wrap(&format!("{role}: {}", handles.join(", ")), columns));
    }
    if lines.len() > rows {
        lines.truncate(rows.saturating_sub(1));
        lines.push("and more: `rove members` lists all".to_owned());
    }
    lines
}
