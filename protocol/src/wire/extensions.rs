//! The encoding of [extensions](crate::extension).

use bytes::Bytes;

use super::{Reader, Wire, put_varint};
use crate::error::DecodeError;
use crate::limits;
use crate::registry::PostExtension;

#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Extension {
    /// An id from the registry of the message. Odd ids are critical.
    pub id: u32,
    pub value: Bytes,
}

/// The extensions of one struct: at most [`limits::EXTENSIONS`], in ascending order of their ids.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Extensions(Vec<Extension>);

impl Extensions {
    /// Sorts `extensions` by id.
    ///
    /// # Errors
    /// [`DecodeError::ExtensionOrder`] if an id is repeated, [`DecodeError::TooManyExtensions`].
    pub fn new(mut extensions: Vec<Extension>) -> Result<Self, DecodeError> {
        extensions.sort_by_key(|extension| extension.id);
        if extensions.windows(2).any(|pair| pair[0].id == pair[1].id) {
            return Err(DecodeError::ExtensionOrder);
        }
        if extensions.len() > limits::EXTENSIONS {
            return Err(DecodeError::TooManyExtensions);
        }
        Ok(Self(extensions))
    }

    /// Collects the extensions that are present. The ids must ascend.
    pub(crate) fn ascending<const N: usize>(extensions: [Option<Extension>; N]) -> Self {
        const { assert!(N <= limits::EXTENSIONS) }
        let extensions: Vec<Extension> = extensions.into_iter().flatten().collect();
        debug_assert!(extensions.windows(2).all(|pair| pair[0].id < pair[1].id));
        Self(extensions)
    }

    pub(crate) fn replaced(mut self, id: PostExtension, value: Option<Bytes>) -> Self {
        self.0.retain(|extension| extension.id != id.0);
        match value {
            Some(value) => self.with(id.0, value),
            None => self,
        }
    }

    /// Adds an extension, or replaces the one with this id.
    #[must_use]
    pub fn with(mut self, id: u32, value: Bytes) -> Self {
        match self.0.binary_search_by_key(&id, |extension| extension.id) {
            Ok(index) => self.0[index].value = value,
            Err(index) => self.0.insert(index, Extension { id, value }),
        }
        self
    }

    /// Removes the extensions for whose id `keeps` is false.
    pub fn retain(&mut self, keeps: &dyn Fn(u32) -> bool) {
        self.0.retain(|extension| keeps(extension.id));
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn get(&self, id: u32) -> Option<&Bytes> {
        self.0.iter().find(|extension| extension.id == id).map(|extension| &extension.value)
    }

    /// Iterates in ascending order of ids.
    pub fn iter(&self) -> impl Iterator<Item = &Extension> {
        self.0.iter()
    }

    pub fn put(&self, out: &mut Vec<u8>) {
        for extension in &self.0 {
            put_varint(out, u64::from(extension.id));
            put_varint(out, extension.value.len() as u64);
            out.extend_from_slice(&extension.value);
        }
    }

    /// Reads extensions up to the end of the reader.
    pub fn take_rest(mut reader: Reader) -> Result<Self, DecodeError> {
        let mut extensions: Vec<Extension> = Vec::new();
        while reader.remaining() > 0 {
            if extensions.len() == limits::EXTENSIONS {
                return Err(DecodeError::TooManyExtensions);
            }
            let id = u32::take(&mut reader)?;
            if extensions.last().is_some_and(|last| last.id >= id) {
                return Err(DecodeError::ExtensionOrder);
            }
            let length = reader.length()?;
            extensions.push(Extension { id, value: reader.take(length)? });
        }
        Ok(Self(extensions))
    }

    /// Fails if there is a critical extension whose id is not in `known`.
    pub fn refuse_critical(&self, known: &[u32]) -> Result<(), DecodeError> {
        match self.0.iter().find(|extension| extension.id % 2 == 1 && !known.contains(&extension.id)) {
            Some(extension) => Err(DecodeError::CriticalExtension(extension.id)),
            None => Ok(()),
        }
    }
}

/// As the last field of a struct, `Extensions` reads up to the end of the reader.
impl Wire for Extensions {
    fn put(&self, out: &mut Vec<u8>) {
        Self::put(self, out);
    }
    fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
        let rest = reader.take(reader.remaining())?;
        Self::take_rest(Reader::new(rest))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &'static [u8]) -> Result<Extensions, DecodeError> {
        Extensions::take_rest(Reader::new(Bytes::from_static(bytes)))
    }

    #[test]
    fn unknown_even_is_skipped_and_unknown_odd_is_refused() {
        assert_eq!(read(&[2, 1, 9]).unwrap().refuse_critical(&[]), Ok(()));
        assert_eq!(read(&[3, 0]).unwrap().refuse_critical(&[]), Err(DecodeError::CriticalExtension(3)));
        assert_eq!(read(&[3, 0]).unwrap().refuse_critical(&[3]), Ok(()));
    }

    #[test]
    fn order_must_ascend_without_repeats() {
        assert_eq!(read(&[4, 0, 2, 0]), Err(DecodeError::ExtensionOrder));
        assert_eq!(read(&[2, 0, 2, 0]), Err(DecodeError::ExtensionOrder));
    }

    #[test]
    fn more_than_sixteen_are_refused() {
        let mut bytes = Vec::new();
        for id in 0..17u32 {
            put_varint(&mut bytes, u64::from(id * 2));
            bytes.push(0);
        }
        let result = Extensions::take_rest(Reader::new(bytes.into()));
        assert_eq!(result, Err(DecodeError::TooManyExtensions));
    }
}
