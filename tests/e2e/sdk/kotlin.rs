//! Tests of the Kotlin library `chat.rove:rove` on the JVM.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use rove_tests::{Server, skipped};

use super::python::{Python, talk_while_a_node_is_killed};
use super::{blocks, compiled, packages};

/// The library and the compiled programs that use it.
pub(super) struct Kotlin {
    classes: String,
}

impl Kotlin {
    /// Finds the programs of `tests/sdk/`, the samples and the guide. Returns `None` and reports
    /// the test as skipped if there is no package or no compiler.
    pub(super) fn install(test: &str) -> Option<Self> {
        Self::find(test, "kotlin")
    }

    fn find(test: &str, programs: &str) -> Option<Self> {
        let packages = packages(test)?;
        let library = packages.join(format!("maven/chat/rove/rove/{0}/rove-{0}.jar", env!("CARGO_PKG_VERSION")));
        let (Ok(compiler), Ok(jna)) = (std::env::var("ROVE_KOTLIN"), std::env::var("ROVE_JNA")) else {
            skipped(test, "there is no Kotlin compiler; `make tools` installs one");
            return None;
        };
        if !library.is_file() {
            skipped(test, "the package for Kotlin was not built; `make tools` installs what it needs");
            return None;
        }
        let compiler = PathBuf::from(compiler);
        let jar = |name: &str| compiler.join("lib").join(name).display().to_string();
        let programs = compiled(&packages, programs).join("programs.jar");
        let [library, programs] = [library, programs].map(|path| path.display().to_string());
        let classes = [library, jar("kotlinx-coroutines-core-jvm.jar"), jna, jar("kotlin-stdlib.jar"), programs];
        Some(Self { classes: classes.join(":") })
    }

    /// Like [`Kotlin::install`], for the adapter and its test, with the stubs of Android's API.
    pub(super) fn install_android(test: &str) -> Option<Self> {
        let Ok(stubs) = std::env::var("ROVE_ANDROID") else {
            skipped(test, "there are no stubs of Android's API; `make tools` installs them on Debian");
            return None;
        };
        Some(Self { classes: format!("{stubs}:{}", Self::find(test, "android")?.classes) })
    }

    /// Returns a command that runs `main` of this class.
    pub(super) fn command(&self, class: &str) -> Command {
        let mut command = Command::new("java");
        command.args(["-Xmx256m", "-XX:TieredStopAtLevel=1", "-cp", &self.classes, class]);
        command
    }

    fn run(&self, dir: &Path, class: &str, arguments: &[&str]) -> String {
        let output = self.command(class).args(arguments).current_dir(dir).output().expect("Java runs");
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && errors.is_empty(), "{class}: {text}{errors}");
        text
    }
}

#[test]
fn kotlin_and_python_talk_while_a_node_is_killed() {
    let test = "kotlin_and_python_talk_while_a_node_is_killed";
    let dir = tempfile::tempdir().unwrap();
    let (Some(kotlin), Some(python)) = (Kotlin::install(test), Python::install(test, dir.path())) else { return };
    talk_while_a_node_is_killed(dir.path(), [&|| kotlin.command("talk.TalkKt"), &|| python.command("talk.py")]);
}

/// Runs a program with the arguments server, directory and `arguments`.
fn run(test: &str, class: &str, arguments: &[&str]) {
    let dir = tempfile::tempdir().unwrap();
    let Some(kotlin) = Kotlin::install(test) else { return };
    let server = Server::start(dir.path());
    let address = server.address().to_string();
    let path = dir.path().to_str().unwrap();
    print!("{}", kotlin.run(dir.path(), class, &[&[&address, path], arguments].concat()));
}

#[test]
fn kotlin_gets_typed_errors_for_bad_input() {
    run("kotlin_gets_typed_errors_for_bad_input", "errors.ErrorsKt", &[]);
}

#[test]
fn kotlin_reads_an_encrypted_group_only_with_keys() {
    run("kotlin_reads_an_encrypted_group_only_with_keys", "encryption.EncryptionKt", &[]);
}

#[test]
fn calls_that_kotlin_cancels_lose_and_duplicate_nothing() {
    run("calls_that_kotlin_cancels_lose_and_duplicate_nothing", "cancel.CancelKt", &["1", "500"]);
}

#[test]
fn a_flow_that_is_read_slowly_ends_with_the_right_list() {
    run("a_flow_that_is_read_slowly_ends_with_the_right_list", "slow.SlowKt", &["200", "8"]);
}

#[test]
fn the_screen_models_of_kotlin_work_with_a_phone() {
    run("the_screen_models_of_kotlin_work_with_a_phone", "models.ModelsKt", &[]);
}

#[test]
fn the_screen_models_of_kotlin_report_block_and_delete_an_account() {
    let dir = tempfile::tempdir().unwrap();
    let Some(kotlin) = Kotlin::install("the_screen_models_of_kotlin_report_block_and_delete_an_account") else {
        return;
    };
    let server = Server::start(dir.path());
    kotlin.run(dir.path(), "moderation.ModerationKt", &[&server.address().to_string(), dir.path().to_str().unwrap()]);
    let (_, reports, error) = server.admin(&["report", "list", "--json"]);
    assert!(reports.contains("third time") && reports.contains("Buy my coins"), "{reports}{error}");
}

#[test]
fn the_kotlin_sample_sends_and_saves_a_file() {
    let dir = tempfile::tempdir().unwrap();
    let Some(kotlin) = Kotlin::install("the_kotlin_sample_sends_and_saves_a_file") else { return };
    let server = Server::start(dir.path());
    rove_tests::files::write_picture(dir.path());
    let output = kotlin.run(dir.path(), "files.FilesKt", &[&server.address().to_string()]);
    assert!(output.contains("saved as "), "{output}");
}

#[test]
fn every_program_of_the_kotlin_guide_runs() {
    let dir = tempfile::tempdir().unwrap();
    let Some(kotlin) = Kotlin::install("every_program_of_the_kotlin_guide_runs") else { return };
    let server = Server::start(dir.path());
    // `build.sh` numbers the blocks in the same order.
    for (number, block) in blocks("kotlin.md", "kotlin").iter().enumerate() {
        if block.contains("fun main(") {
            let mut program = kotlin.command(&format!("guide{number}.Guide{number}Kt"));
            program.env("SERVER", server.address().to_string()).current_dir(dir.path()).stdin(Stdio::null());
            assert!(program.status().expect("Java runs").success(), "{block}");
        }
    }
}
