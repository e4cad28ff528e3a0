//! Reads and answers one HTTP/1.1 request, for tests that play a faulty service.

use tokio::io::{AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, BufReader};

#[derive(Debug)]
pub struct Request {
    pub method: String,
    /// The path and the query.
    pub target: String,
    /// All lines before the body.
    pub head: String,
    pub body: Vec<u8>,
}

/// Returns `None` if the connection ends first.
pub async fn read(stream: &mut (impl AsyncRead + Unpin)) -> Option<Request> {
    let mut stream = BufReader::new(stream);
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        stream.read_line(&mut head).await.ok().filter(|read| *read > 0)?;
    }
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok()).unwrap_or(0);
    let mut body = vec![0; length];
    stream.read_exact(&mut body).await.ok()?;
    let mut words = head.split(' ').map(str::to_owned);
    Some(Request { method: words.next()?, target: words.next()?, head, body })
}

/// Returns the beginning of the last answer of a connection, with one further `header`.
pub fn head(status: u16, length: usize, header: &str) -> Vec<u8> {
    format!("HTTP/1.1 {status} \r\ncontent-length: {length}\r\n{header}\r\nconnection: close\r\n\r\n").into_bytes()
}
