//! A provider for members that use OpenMLS directly.

use openmls_memory_storage::MemoryStorage;
use openmls_traits::OpenMlsProvider;

use crate::crypto::SuiteCrypto;

#[derive(Default)]
pub(crate) struct MemoryProvider(MemoryStorage);

impl OpenMlsProvider for MemoryProvider {
    type CryptoProvider = SuiteCrypto;
    type RandProvider = SuiteCrypto;
    type StorageProvider = MemoryStorage;

    fn storage(&self) -> &MemoryStorage {
        &self.0
    }

    fn crypto(&self) -> &SuiteCrypto {
        &SuiteCrypto
    }

    fn rand(&self) -> &SuiteCrypto {
        &SuiteCrypto
    }
}
