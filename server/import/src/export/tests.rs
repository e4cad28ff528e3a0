use std::io::Write as _;

use zip::write::SimpleFileOptions;

use super::*;

/// Returns a ZIP with these files.
pub(crate) fn zip(files: &[(&str, &[u8])]) -> Vec<u8> {
    zip_with(files, SimpleFileOptions::default())
}

fn zip_with(files: &[(&str, &[u8])], options: SimpleFileOptions) -> Vec<u8> {
    let mut zip = zip::ZipWriter::new(io::Cursor::new(Vec::new()));
    for (name, bytes) in files {
        zip.start_file(*name, options).unwrap();
        zip.write_all(bytes).unwrap();
    }
    zip.finish().unwrap().into_inner()
}

/// Returns a new folder with these files.
pub(crate) fn folder(files: &[(&str, &[u8])]) -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    for (name, bytes) in files {
        std::fs::create_dir_all(dir.path().join(name).parent().unwrap()).unwrap();
        std::fs::write(dir.path().join(name), bytes).unwrap();
    }
    dir
}

/// Overwrites bytes at `offset` in each header of the ZIP's index.
fn patch(zip: &mut [u8], offset: usize, bytes: &[u8]) {
    let starts: Vec<_> = (0..zip.len()).filter(|at| zip[*at..].starts_with(b"PK\x01\x02")).collect();
    for start in starts {
        zip[start + offset..][..bytes.len()].copy_from_slice(bytes);
    }
}

fn content(export: &Export, name: &str) -> Result<String, String> {
    io::read_to_string(export.text(name).map_err(|error| error.to_string())?).map_err(|error| error.to_string())
}

#[test]
fn a_text_in_unmarked_utf_16_is_refused_with_its_name() {
    let dir = folder(&[("main.json", b"[\0]\0")]);
    let error = content(&Export::open(dir.path()).unwrap(), "main.json").unwrap_err();
    assert!(error.contains("main.json: ") && error.ends_with("save it as UTF-8"), "{error}");
}

#[test]
fn a_folder_and_each_kind_of_zip_have_the_same_files() {
    let files: [(&str, &[u8]); 4] = [
        ("Export/main.json", b"\xff\xfe[\0]\0"),
        ("Export/bu\u{308}ro/a.txt", b"\xef\xbb\xbfa"),
        ("Export/._main.json", b""),
        ("__MACOSX/Export/._main.json", b""),
    ];
    let mut without_flag = zip(&files);
    patch(&mut without_flag, 8, &[0, 0]);
    let zip64 = zip_with(&files, SimpleFileOptions::default().large_file(true));
    let stored = zip_with(&files, SimpleFileOptions::default().compression_method(zip::CompressionMethod::STORE));
    let dir = folder(&files);
    let zips = folder(&[("1", &without_flag), ("2", &zip64), ("3", &stored)]);
    for path in [dir.path().to_owned(), zips.path().join("1"), zips.path().join("2"), zips.path().join("3")] {
        let mut export = Export::open(&path).unwrap();
        assert_eq!(export.find(|name| name.contains("main")).unwrap(), ["main.json"]);
        assert_eq!(content(&export, "main.json").unwrap(), "[]");
        assert_eq!(export.list("büro").unwrap().files, ["a.txt"]);
        assert_eq!(content(&export, "./büro\\a.txt").unwrap(), "a");
        assert_eq!((export.size("büro/a.txt"), export.size("büro"), export.size("")), (Some(4), None, None));
    }
}

#[test]
#[cfg(unix)]
fn no_name_and_no_link_leaves_a_folder() {
    let dir = folder(&[("outside/a", b"a"), ("export/b", b"b")]);
    for (target, link) in [("../outside", "folder"), ("../outside/a", "file"), ("b", "inner"), ("loop", "loop")] {
        std::os::unix::fs::symlink(target, dir.path().join("export").join(link)).unwrap();
    }
    let export = Export::open(&dir.path().join("export")).unwrap();
    let absolute = dir.path().join("outside/a");
    for name in ["../outside/a", "..\\outside\\a", absolute.to_str().unwrap(), "folder/a", "file", "loop"] {
        assert!(export.size(name).is_none() && export.bytes(name).is_err(), "{name}");
    }
    assert_eq!(export.list("folder").unwrap(), Listing::default());
    assert_eq!(export.list("").unwrap().unusable, ["file", "folder", "loop"]);
    assert_eq!(content(&export, "inner").unwrap(), "b");
}

#[test]
fn a_faulty_zip_is_refused_with_its_cause() {
    let patched = |offset, bytes: &[u8]| {
        let mut zip = zip(&[("a", &[b'a'; 999])]);
        patch(&mut zip, offset, bytes);
        zip
    };
    for (bytes, cause) in [
        (zip(&[("x/../../a", b"")]), "leads out"),
        (patched(0, b"P")[..50].to_vec(), "incomplete"),
        (patched(8, &[1, 0]), "password"),
        (patched(10, &[14, 0]), "Deflate"),
        (patched(16, &[0; 4]), "checksum"),
        (patched(24, &[9, 0, 0, 0]), "longer than it states"),
        (patched(24, &[0, 0, 0, 0x40]), "300 times its size"),
        (b"\x1f\x8b\x08".to_vec(), "not a ZIP"),
    ] {
        let dir = folder(&[("x.zip", &bytes)]);
        let export = Export::open(&dir.path().join("x.zip")).map_err(|error| error.to_string());
        let error = export.and_then(|export| content(&export, "a")).unwrap_err();
        assert!(error.contains(cause), "{error}");
    }
}
