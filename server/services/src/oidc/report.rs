//! Asks the provider what the doctor needs to know.

use super::{CodeError, Issuer, reason};

/// What a provider that answers has said.
pub struct ProviderReport {
    /// The issuer that the provider names, if it is not that of the configuration.
    pub other_issuer: Option<String>,
    pub has_public_key: bool,
    /// Whether each client id gets another `sub` for the same person.
    pub is_pairwise: bool,
    /// The answer to an invented code, if the web chat has a client.
    pub web_client: Option<CodeError>,
}

impl Issuer {
    /// Returns the report, or the reason why the documents of the provider cannot be loaded.
    pub async fn report(&self) -> Result<ProviderReport, String> {
        let published = self.download().await.map_err(|error| reason::plain(&error.to_string(), &[]))?;
        let discovery = &published.discovery;
        let web_client = match &self.config.web_client_id {
            Some(id) => self.try_client(discovery, id).await.err(),
            None => None,
        };
        Ok(ProviderReport {
            other_issuer: self.other_issuer(discovery),
            has_public_key: !published.keys.is_empty(),
            is_pairwise: discovery.subject_types_supported.as_deref().is_some_and(|types| types == ["pairwise"]),
            web_client,
        })
    }
}
