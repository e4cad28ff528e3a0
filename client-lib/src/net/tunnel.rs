//! Byte streams to a host: directly, or through a tunnel of the outgoing proxy.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt as _;
use http::{Request, header};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use rove_client_core::error::{Outage, OutageCause};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::Instant;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;

use super::causes::tcp_error;
use super::handshake::Tls;
use super::keys::ServerKeys;
use super::race::{HANDSHAKE_MS, REACH_MS, Race};
use super::{Payload, resolve};
use crate::Error;
use crate::proxy::Proxy;

pub(super) const HTTP1: &[u8] = b"http/1.1";
/// Limit for the header of an answer, far above what a server or a proxy sends.
pub(super) const MAX_HEADER: usize = 16 * 1024;

pub(crate) trait Duplex: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Duplex for T {}

/// One type for all streams, so that an app has the code of hyper and of rustls only once.
pub(super) type Stream = Box<dyn Duplex>;
/// Sets the options of a new socket.
pub(super) type Tune = fn(&TcpStream);

/// Connects to one address of `at` (`host:port`).
pub(super) async fn direct(at: &str, address: SocketAddr, tune: Tune) -> Result<(Stream, SocketAddr), Error> {
    let stream = TcpStream::connect(address).await.map_err(|error| tcp_error(at, &error))?;
    // If the system refuses the option, small writes only wait a little longer.
    _ = stream.set_nodelay(true);
    tune(&stream);
    Ok((Box::new(stream), address))
}

/// Makes the TLS handshake with `at`, whose certificate must be valid for `name`. Also returns
/// its duration without the certificate check, which says nothing about the link.
pub(super) async fn secure(stream: Stream, at: &str, name: &str, tls: &Tls) -> Result<(Stream, Duration), Error> {
    let name = ServerName::try_from(name.to_owned()).map_err(|error| Error::Address(error.to_string()))?;
    let handshake = tls.begin()?;
    let began = Instant::now();
    let connecting = TlsConnector::from(handshake.config()).connect(name, stream);
    let stream = Box::new(connecting.await.map_err(|error| tcp_error(at, &error))?);
    let round_trip = began.elapsed();
    handshake.verify(at).await?;
    Ok((stream, round_trip))
}

/// Returns a tunnel to `to` (`host:port`), and the address of the proxy.
pub(super) async fn through(
    proxy: &Proxy,
    to: &str,
    tune: Tune,
    race: &Race<'_>,
) -> Result<(Stream, SocketAddr), Error> {
    let at = &proxy.address();
    let open = async {
        let addresses = race.within(REACH_MS, at, resolve(at).boxed()).await?;
        let attempts = addresses.into_iter().map(|address| direct(at, address, tune).boxed()).collect();
        let (mut stream, address) = race.within(REACH_MS, at, race.first_of(attempts).boxed()).await?;
        if proxy.has_tls {
            let tls = Tls::new(&ServerKeys::System, HTTP1)?;
            stream = race.within(HANDSHAKE_MS, at, secure(stream, at, &proxy.host, &tls).boxed()).await?.0;
        }
        Ok((race.within(HANDSHAKE_MS, at, ask(stream, proxy, to).boxed()).await?, address))
    };
    let silence = Outage::proxy_unreachable(at, &format!("it has opened no tunnel to {to} yet"));
    race.blame(silence, open.boxed()).await.map_err(|error: Error| match error.outage() {
        Some(outage) if !matches!(outage.cause, OutageCause::ProxyRefused | OutageCause::ProxyUnreachable) => {
            Outage::proxy_unreachable(at, &outage.to_string()).into()
        }
        _ => error,
    })
}

/// Sends `CONNECT`. An error names only the status, because an error page may repeat the password.
async fn ask(stream: Stream, proxy: &Proxy, to: &str) -> Result<Stream, Error> {
    let broken = |_| Error::from(Outage::proxy_unreachable(&proxy.address(), "it does not answer CONNECT with HTTP"));
    let mut request = Request::connect(to).header(header::HOST, to);
    if let Some(authorization) = &proxy.authorization {
        request = request.header(header::PROXY_AUTHORIZATION, authorization);
    }
    let request = request.body(Payload::from(Bytes::new())).map_err(|error| Error::Address(error.to_string()))?;
    let handshake =
        http1::Builder::new().max_buf_size(MAX_HEADER).title_case_headers(true).handshake(TokioIo::new(stream));
    let (mut requests, driver) = handshake.await.map_err(broken)?;
    let upgrade = async {
        let answer = requests.send_request(request).await.map_err(broken)?;
        if !answer.status().is_success() {
            return Err(Outage::proxy_refused(&proxy.address(), Some(answer.status().as_u16())).into());
        }
        hyper::upgrade::on(answer).await.map_err(broken)
    };
    // An error of the driver also fails the request.
    let driver = driver.with_upgrades().map(|_| Ok(())).boxed();
    let (tunnel, ()) = tokio::try_join!(upgrade, driver)?;
    Ok(Box::new(TokioIo::new(tunnel)))
}
