use rove_push::PushKey;
use rove_push_fakes::{Apns, Fcm};

use crate::parse;

/// Returns the sections of a valid configuration. Writes their files to `dir`.
async fn good(dir: &tempfile::TempDir) -> String {
    std::fs::write(dir.path().join("push.pem"), PushKey::generate().unwrap()).unwrap();
    let apns = Apns::start().await.section(dir.path());
    let fcm = Fcm::start().await.section(dir.path());
    let web = "[push.web]\ncontact = \"mailto:admin@chat.example\"\n";
    format!("[push]\nkey_file = \"push.pem\"\nallow = []\n{web}{apns}{fcm}[push.webhook]\nenabled = true\n")
}

#[tokio::test]
async fn an_error_names_the_key_and_says_what_to_do() {
    let dir = tempfile::tempdir().unwrap();
    let good = good(&dir).await;
    parse(&dir, &good).unwrap();
    std::fs::write(dir.path().join("wrong"), "hello").unwrap();
    for (from, to, parts) in [
        ("\"push.pem\"", "\"missing.pem\"", ["push.key_file", "missing.pem", "openssl genpkey"]),
        ("\"push.pem\"", "\"wrong\"", ["push.key_file", "no private key in PEM", "openssl genpkey"]),
        ("allow = []", "allow = [\"10.0.0.0/99\"]", ["push.allow", "10.0.0.0/99", "networks"]),
        ("mailto:admin@chat.example", "admin", ["push.web.contact", "admin", "mailto:admin@chat.example"]),
        ("ABC123DEFG", "ABC", ["push.apns.key_id", "ABC", "developer.apple.com"]),
        ("org.example.chat", "a chat", ["push.apns.topic", "a chat", "bundle id"]),
        ("apns.p8", "push.pem.not", ["push.apns.key_file", "push.pem.not", ".p8"]),
        ("apns-ca.pem", "wrong", ["push.apns.ca_file", "no certificate", "PEM"]),
        ("service-account.json", "wrong", ["push.fcm.service_account_file", "service account", "firebase"]),
        ("enabled = true", "enabled = true\nports = []", ["push.webhook.ports", "no port", "443"]),
        ("enabled = true", "enable = true", ["enable", "unknown field", "enabled"]),
    ] {
        assert!(good.contains(from), "{from}");
        let error = parse(&dir, &good.replacen(from, to, 1)).unwrap_err();
        for part in parts {
            assert!(error.contains(part), "{to}: {error}");
        }
    }
}

#[tokio::test]
async fn all_files_may_be_saved_by_an_editor_of_windows() {
    let dir = tempfile::tempdir().unwrap();
    let good = good(&dir).await;
    for file in std::fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().path()) {
        let text = format!("\u{feff}{}", std::fs::read_to_string(&file).unwrap().replace('\n', "\r\n"));
        std::fs::write(file, text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>()).unwrap();
    }
    parse(&dir, &good).unwrap();
}

#[test]
fn a_contact_without_a_dot_in_its_domain_gets_a_warning() {
    let warnings = |contact: &str| {
        let text = format!("key_file = 'push.pem'\nweb.contact = '{contact}'");
        toml::from_str::<rove_push::Config>(&text).unwrap().warnings().len()
    };
    for contact in ["mailto:x@localhost", "mailto:first.last@chat", "https://chat/a.html", "https://chat.:7683"] {
        assert_eq!(warnings(contact), 1, "{contact}");
    }
    for contact in ["mailto:x@chat.example", "https://chat.example:7683/@x", "mailto:x@chat.example?subject=a"] {
        assert_eq!(warnings(contact), 0, "{contact}");
    }
    for advertise in ["", "chat:7683", "[::1]:7683", "chat.example:7683"] {
        assert_eq!(warnings(&rove_push::Web::default_contact(advertise)), 0, "{advertise}");
    }
}
