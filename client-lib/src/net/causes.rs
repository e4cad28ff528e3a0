//! Turns the errors of the system, of TLS and of QUIC into errors that name their cause.
//!
//! `at` is always the `host:port` that the client has tried.

use std::io;

use quinn::{ConnectionError, TransportErrorCode};
use rove_client_core::error::{ConnectionFailure, Outage};
use rove_protocol::registry::ErrorCode;
use rove_protocol::transport::TransportError;
use tokio_rustls::rustls::{self, AlertDescription};

use super::certificate;
use crate::Error;

pub(super) fn lost(error: impl std::fmt::Display) -> Error {
    TransportError::Lost(error.to_string()).into()
}

/// Returns the error for a server that is full, or not ready.
pub(super) fn refusal() -> Error {
    let reason = "it accepts no new connections at present; try again later".to_owned();
    TransportError::Closed { code: ErrorCode::Unavailable, reason }.into()
}

pub(super) fn is_refusal(error: &Error) -> bool {
    matches!(
        error,
        Error::Transport(ConnectionFailure::Ended(TransportError::Closed { code: ErrorCode::Unavailable, .. }))
    )
}

pub(super) fn timed_out(outage: &Outage) -> Error {
    Error::timeout("connecting to the server").during(Some(outage))
}

/// Returns the error for two failed attempts. A timeout stays one, and names the clearer cause.
pub(super) fn clearer(first: Error, second: Error) -> Error {
    if is_refusal(&first) || is_refusal(&second) {
        return refusal();
    }
    let has_timed_out = matches!(first, Error::Timeout(_)) || matches!(second, Error::Timeout(_));
    let error = first.or_clearer(second);
    match (&error, error.outage()) {
        (Error::Transport(_), Some(outage)) if has_timed_out => timed_out(&outage),
        _ => error,
    }
}

fn refused_certificate(at: &str, text: &str) -> Outage {
    certificate::refusal(at, text).unwrap_or_else(|| Outage::certificate(at, text, None))
}

/// Explains why a TCP connection or its TLS handshake has failed.
pub(super) fn tcp_error(at: &str, error: &io::Error) -> Error {
    let text = error.to_string();
    let outage = match error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>()) {
        Some(rustls::Error::InvalidCertificate(_)) => Outage::certificate(at, &text, None),
        Some(rustls::Error::AlertReceived(AlertDescription::ProtocolVersion) | rustls::Error::PeerIncompatible(_)) => {
            Outage::no_tls(at, "it offers only older versions than TLS 1.3")
        }
        Some(rustls::Error::InvalidMessage(_)) => Outage::no_tls(at, "it speaks another protocol, such as plain HTTP"),
        // The client's verifiers report this kind.
        Some(rustls::Error::General(_)) => refused_certificate(at, &text),
        Some(_) => Outage::no_tls(at, &format!("TLS 1.3: {text}")),
        None if error.kind() == io::ErrorKind::ConnectionRefused => Outage::port_closed(at),
        None => Outage::no_answer(at, &text),
    };
    outage.into()
}

/// Explains why a QUIC handshake has failed.
pub(super) fn quic_error(at: &str, error: ConnectionError) -> Error {
    match error {
        ConnectionError::ConnectionClosed(close) if close.error_code == TransportErrorCode::CONNECTION_REFUSED => {
            refusal()
        }
        // TLS alerts: the certificate is not trusted, or the server uses another protocol.
        ConnectionError::TransportError(error) if (0x100..0x200).contains(&u64::from(error.code)) => {
            refused_certificate(at, &error.reason).into()
        }
        ConnectionError::ApplicationClosed(close) => Error::from(TransportError::Closed {
            code: u32::try_from(close.error_code.into_inner()).map_or(ErrorCode::Internal, ErrorCode),
            reason: String::from_utf8_lossy(&close.reason).into_owned(),
        }),
        error => Outage::no_answer(at, &format!("QUIC: {error}")).into(),
    }
}
