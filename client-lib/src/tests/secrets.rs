//! Secrets in the app's own store.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

use super::*;
use crate::SecretStore;

#[derive(Debug, Default)]
struct KeyChain(Mutex<BTreeMap<String, Vec<u8>>>, Mutex<bool>);

impl SecretStore for KeyChain {
    fn get(&self, name: &str) -> Result<Option<Vec<u8>>, String> {
        if *self.1.lock() { Err("it is locked".to_owned()) } else { Ok(self.0.lock().get(name).cloned()) }
    }
    fn put(&self, name: &str, secret: &[u8]) -> Result<(), String> {
        self.0.lock().insert(name.to_owned(), secret.to_vec());
        Ok(())
    }
    fn delete(&self, name: &str) -> Result<(), String> {
        self.0.lock().remove(name);
        Ok(())
    }
}

/// Returns whether a file of the store contains the device's secret, 32 times the byte 1.
fn has_secret(folder: &Folder) -> bool {
    let has = |name: &String| {
        let bytes = std::fs::read(folder.0.path().join(name)).unwrap();
        bytes.windows(32).any(|window| window == [1; 32])
    };
    files(folder.0.path()).iter().any(has)
}

#[tokio::test]
async fn secrets_move_to_the_app_and_are_never_in_the_files_again() {
    let folder = Folder::new();
    let chain = Arc::new(KeyChain::default());
    let no_server = ServerAddress::pinned("127.0.0.1", 1, vec![[0; 32]]);
    logged_in(&no_server, folder.options()).close().await;
    assert!(has_secret(&folder));
    let options = || Options { secrets: Some(chain.clone()), ..folder.options() };
    for _ in 0..2 {
        let client = Client::open(options()).await.unwrap();
        assert_eq!(client.inner.client().account().secret[..], [1; 32]);
        client.close().await;
        assert!(!has_secret(&folder) && chain.0.lock().len() == 1);
    }
    assert!(matches!(Client::open(folder.options()).await, Err(Error::Store(_))));
    // A locked key chain is not an empty one.
    *chain.1.lock() = true;
    assert!(matches!(Client::open(options()).await, Err(Error::Store(_))));
    *chain.1.lock() = false;
    let client = Client::open(options()).await.unwrap();
    assert!(!client.log_out().await.unwrap());
    assert!(chain.0.lock().is_empty());
    assert!(matches!(Client::open(options()).await, Err(Error::NotLoggedIn)));
}
