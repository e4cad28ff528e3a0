//! Pictures for a terminal. Each cell is the character `▀` in two colours, and so shows two pixels.

use ratatui::style::Color;
use rove_client::{AttachedFile, Pixels, Preview};
use sha2::{Digest as _, Sha256};

/// The colours that a terminal can show, if they are enough for a picture.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Palette {
    /// The 256 colours of xterm.
    Indexed,
    /// 24 bits.
    Full,
}

impl Palette {
    /// Finds the palette by the variables `COLORTERM` and `TERM`.
    pub fn of(colorterm: &str, term: &str) -> Option<Self> {
        if matches!(colorterm, "truecolor" | "24bit") || term.ends_with("-direct") {
            Some(Self::Full)
        } else {
            term.contains("256color").then_some(Self::Indexed)
        }
    }

    fn colour(self, rgb: [u8; 3]) -> Color {
        /// The brightness of each step in the cube of 6 × 6 × 6 colours, which begins at 16.
        const STEPS: [u8; 6] = [0, 95, 135, 175, 215, 255];
        if self == Self::Full {
            return Color::Rgb(rgb[0], rgb[1], rgb[2]);
        }
        let step = |value: u8| (0..6_u8).min_by_key(|at| STEPS[usize::from(*at)].abs_diff(value)).unwrap_or(0);
        let steps = rgb.map(step);
        let cube = (16 + 36 * steps[0] + 6 * steps[1] + steps[2], steps.map(|at| STEPS[usize::from(at)]));
        let greys = (0..24).map(|at| (232 + at, [8 + 10 * at; 3]));
        let distance = |other: [u8; 3]| (0..3).map(|at| u32::from(rgb[at].abs_diff(other[at])).pow(2)).sum::<u32>();
        Color::Indexed(greys.chain([cube]).min_by_key(|(_, other)| distance(*other)).unwrap_or(cube).0)
    }
}

/// The columns and rows that a picture covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Cells {
    pub columns: usize,
    pub rows: usize,
}

impl Cells {
    /// Returns the largest part of these cells with the proportions of a picture. The sender states
    /// the size, so it may be any. An unknown size counts as 4:3.
    #[must_use]
    pub fn fit(self, width: u32, height: u32) -> Self {
        let (width, height) = if width == 0 || height == 0 { (4, 3) } else { (width, height) };
        let scaled = |length: usize, by: u32, per: u32| {
            usize::try_from((length as u64 * u64::from(by)).div_ceil(per.into())).unwrap_or(usize::MAX)
        };
        let columns = scaled(2 * self.rows, width, height).min(self.columns);
        Self { columns, rows: scaled(columns, height, width).div_ceil(2).min(self.rows) }
    }
}

/// Identifies the preview of a file by all that decides its look. The file's hash is not enough:
/// any reader can post the same file with another thumbhash or key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct PictureId([u8; 32]);

impl PictureId {
    pub fn of(AttachedFile { file, info }: &AttachedFile) -> Self {
        let parts = [&file.sha256.0[..], &info.key.0, &info.preview_size.to_be_bytes(), &info.sketch];
        Self(Sha256::digest(parts.concat()).into())
    }
}

/// A small picture.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Picture {
    width: u32,
    height: u32,
    /// Three bytes for each pixel, row by row.
    rgb: Vec<u8>,
}

impl From<Pixels> for Picture {
    fn from(Pixels { width, height, rgb }: Pixels) -> Self {
        Self { width, height, rgb }
    }
}

impl Picture {
    /// Decodes a preview on another thread. Returns `None` if it is damaged.
    pub async fn decode(preview: Preview) -> Option<Self> {
        /// Enough for the largest picture that is drawn, which has 48 rows. It needs 48 KiB.
        const SIDE: u32 = 128;
        let pixels = tokio::task::spawn_blocking(move || preview.pixels(SIDE, SIDE)).await;
        Some(pixels.ok()?.ok()?.into())
    }

    /// Returns the cells that the picture covers when it is shown alone on a screen.
    pub fn cells(&self, columns: usize, rows: usize) -> Cells {
        Cells { columns: columns.min(128), rows: rows.min(48) }.fit(self.width, self.height)
    }

    /// Returns the upper and the lower colour of each cell in a row, with the picture in `cells`.
    pub fn row(&self, cells: Cells, row: usize, palette: Palette) -> impl Iterator<Item = (Color, Color)> {
        let colour = move |x, y| palette.colour(self.average((x, cells.columns), (y, 2 * cells.rows)));
        (0..cells.columns).map(move |x| (colour(x, 2 * row), colour(x, 2 * row + 1)))
    }

    /// Returns the colour of a part of the picture. `x` and `y` are an index and a number of parts.
    fn average(&self, x: (usize, usize), y: (usize, usize)) -> [u8; 3] {
        let part = |(index, parts): (usize, usize), length: u32| {
            let start = index * length as usize / parts;
            start..((index + 1) * length as usize / parts).max(start + 1)
        };
        let mut sum = [0_u32; 3];
        let mut count = 0;
        for y in part(y, self.height) {
            for x in part(x, self.width) {
                let pixel = self.rgb.iter().skip(3 * (y * self.width as usize + x));
                sum.iter_mut().zip(pixel).for_each(|(sum, value)| *sum += u32::from(*value));
                count += 1;
            }
        }
        sum.map(|sum| u8::try_from(sum / count).unwrap_or(u8::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn terminals_with_few_colours_get_no_pictures() {
        assert_eq!(Palette::of("truecolor", "xterm"), Some(Palette::Full));
        assert_eq!(Palette::of("", "tmux-256color"), Some(Palette::Indexed));
        assert_eq!(Palette::of("", "xterm"), None);
    }

    #[test]
    fn a_colour_gets_the_nearest_index() {
        let indices = [[255, 0, 0], [0, 0, 0], [128, 128, 128], [90, 140, 250]].map(|rgb| Palette::Indexed.colour(rgb));
        assert_eq!(indices, [196, 16, 244, 69].map(Color::Indexed));
    }

    #[test]
    fn a_cell_has_the_average_colours_of_its_two_halves() {
        let rgb = [[200, 0, 0], [100, 0, 0], [0, 0, 40], [0, 0, 20]].concat();
        let picture = Picture { width: 2, height: 2, rgb };
        let row: Vec<_> = picture.row(Cells { columns: 1, rows: 1 }, 0, Palette::Full).collect();
        assert_eq!(row, [(Color::Rgb(150, 0, 0), Color::Rgb(0, 0, 30))]);
    }

    #[test]
    fn a_picture_of_any_size_stays_within_its_cells() {
        let most = Cells { columns: 40, rows: 8 };
        for (width, height, columns, rows) in
            [(100, 100, 16, 8), (400, 100, 40, 5), (u32::MAX, 1, 40, 1), (1, u32::MAX, 1, 8), (0, 9, 22, 8)]
        {
            assert_eq!(most.fit(width, height), Cells { columns, rows }, "{width} x {height}");
        }
    }
}
