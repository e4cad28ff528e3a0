//! The frames of QMux (draft-ietf-quic-qmux-02): those of QUIC that concern streams, and two more.

use crate::varint::{put, put_bytes, take, take_bytes};

const PADDING: u64 = 0x00;
const RESET_STREAM: u64 = 0x04;
const STOP_SENDING: u64 = 0x05;
/// The low three bits say that the frame has an offset, has a length, and ends the stream.
const STREAM: u64 = 0x08;
const STREAM_LAST: u64 = 0x0f;
const HAS_OFFSET: u64 = 0x04;
const HAS_LENGTH: u64 = 0x02;
const FIN: u64 = 0x01;
const MAX_DATA: u64 = 0x10;
const MAX_STREAM_DATA: u64 = 0x11;
const MAX_STREAMS_BIDI: u64 = 0x12;
const MAX_STREAMS_UNI: u64 = 0x13;
const DATA_BLOCKED: u64 = 0x14;
const STREAM_DATA_BLOCKED: u64 = 0x15;
const STREAMS_BLOCKED_BIDI: u64 = 0x16;
const STREAMS_BLOCKED_UNI: u64 = 0x17;
const TRANSPORT_CLOSE: u64 = 0x1c;
const APPLICATION_CLOSE: u64 = 0x1d;
const DATAGRAM: u64 = 0x30;
const DATAGRAM_WITH_LENGTH: u64 = 0x31;
const QX_TRANSPORT_PARAMETERS: u64 = 0x3f51_5330_0d0a_0d0a;
const QX_PING_REQUEST: u64 = 0x348c_6752_9ef8_c7bd;
const QX_PING_RESPONSE: u64 = 0x348c_6752_9ef8_c7be;

/// A violation of QMux by the peer: a transport error code of RFC 9000, and a reason.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Fault(pub(super) u64, pub(super) &'static str);

impl Fault {
    pub(super) const FLOW_CONTROL: Self = Self(0x03, "more data than the window allows");
    pub(super) const STREAM_LIMIT: Self = Self(0x04, "too many streams");
    pub(super) const STREAM_STATE: Self = Self(0x05, "the stream does not exist");
    pub(super) const ENCODING: Self = Self(0x07, "a frame is malformed or unknown");
    pub(super) const TOO_LARGE: Self = Self(0x07, "a record is too large");
    pub(super) const PARAMETERS: Self = Self(0x08, "the transport parameters must come first, and once");
    pub(super) const OFFSET: Self = Self(0x0a, "stream data is out of order");
    pub(super) const DATAGRAM: Self = Self(0x0a, "a datagram is too large");
    pub(super) const TEXT: Self = Self(0x0a, "a message is not binary");
}

/// The transport parameters that `rove/1` needs. The others are skipped.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Parameters {
    pub(super) idle_timeout_ms: u64,
    pub(super) max_data: u64,
    /// The window of the streams that the sender of the parameters opens.
    pub(super) max_stream_data_local: u64,
    /// The window of the streams that the receiver of the parameters opens.
    pub(super) max_stream_data_remote: u64,
    pub(super) max_streams: u64,
    pub(super) max_datagram_frame: u64,
}

impl Parameters {
    fn fields(&mut self) -> [(u64, &mut u64); 6] {
        [
            (0x01, &mut self.idle_timeout_ms),
            (0x04, &mut self.max_data),
            (0x05, &mut self.max_stream_data_local),
            (0x06, &mut self.max_stream_data_remote),
            (0x08, &mut self.max_streams),
            (0x20, &mut self.max_datagram_frame),
        ]
    }

    fn take(mut bytes: &[u8]) -> Option<Self> {
        let mut parameters = Self::default();
        while !bytes.is_empty() {
            let id = take(&mut bytes)?;
            let mut value = take_bytes(&mut bytes)?;
            if let Some((_, field)) = parameters.fields().into_iter().find(|(known, _)| *known == id) {
                *field = take(&mut value)?;
            }
        }
        Some(parameters)
    }

    fn to_bytes(mut self) -> Vec<u8> {
        let mut out = Vec::new();
        for (id, field) in self.fields() {
            let mut value = Vec::new();
            put(&mut value, &[*field]);
            put(&mut out, &[id]);
            put_bytes(&mut out, &value);
        }
        out
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Frame<'a> {
    Parameters(Parameters),
    Stream {
        id: u64,
        offset: u64,
        data: &'a [u8],
        fin: bool,
    },
    Reset {
        id: u64,
        code: u64,
        size: u64,
    },
    Stop {
        id: u64,
        code: u64,
    },
    MaxData(u64),
    MaxStreamData {
        id: u64,
        max: u64,
    },
    MaxStreams(u64),
    Datagram(&'a [u8]),
    Ping(u64),
    Pong(u64),
    /// The application closes the connection.
    Close {
        code: u64,
        reason: &'a [u8],
    },
    /// The sender has found a [`Fault`].
    Abort {
        code: u64,
        reason: &'a [u8],
    },
    /// Padding, or a frame without an effect on `rove/1`.
    Nothing,
}

impl<'a> Frame<'a> {
    /// Takes a frame from the front of a record. `None` if it is malformed or unknown.
    pub(super) fn take(bytes: &mut &'a [u8]) -> Option<Self> {
        Some(match take(bytes)? {
            QX_TRANSPORT_PARAMETERS => Self::Parameters(Parameters::take(take_bytes(bytes)?)?),
            kind @ STREAM..=STREAM_LAST => Self::Stream {
                id: take(bytes)?,
                offset: if kind & HAS_OFFSET == 0 { 0 } else { take(bytes)? },
                data: if kind & HAS_LENGTH == 0 { std::mem::take(bytes) } else { take_bytes(bytes)? },
                fin: kind & FIN != 0,
            },
            RESET_STREAM => Self::Reset { id: take(bytes)?, code: take(bytes)?, size: take(bytes)? },
            STOP_SENDING => Self::Stop { id: take(bytes)?, code: take(bytes)? },
            MAX_DATA => Self::MaxData(take(bytes)?),
            MAX_STREAM_DATA => Self::MaxStreamData { id: take(bytes)?, max: take(bytes)? },
            MAX_STREAMS_BIDI => Self::MaxStreams(take(bytes)?),
            DATAGRAM => Self::Datagram(std::mem::take(bytes)),
            DATAGRAM_WITH_LENGTH => Self::Datagram(take_bytes(bytes)?),
            QX_PING_REQUEST => Self::Ping(take(bytes)?),
            QX_PING_RESPONSE => Self::Pong(take(bytes)?),
            APPLICATION_CLOSE => Self::Close { code: take(bytes)?, reason: take_bytes(bytes)? },
            TRANSPORT_CLOSE => {
                let code = take(bytes)?;
                let _frame_type = take(bytes)?;
                Self::Abort { code, reason: take_bytes(bytes)? }
            }
            PADDING => Self::Nothing,
            MAX_STREAMS_UNI | DATA_BLOCKED | STREAMS_BLOCKED_BIDI | STREAMS_BLOCKED_UNI => {
                take(bytes).map(|_| Self::Nothing)?
            }
            STREAM_DATA_BLOCKED => take(bytes).and(take(bytes)).map(|_| Self::Nothing)?,
            _ => return None,
        })
    }

    pub(super) fn put(self, out: &mut Vec<u8>) {
        let mut with_bytes = |head: &[u64], bytes: &[u8]| {
            put(out, head);
            put_bytes(out, bytes);
        };
        match self {
            Self::Parameters(parameters) => with_bytes(&[QX_TRANSPORT_PARAMETERS], &parameters.to_bytes()),
            Self::Stream { id, offset, data, fin } => {
                with_bytes(&[STREAM | HAS_OFFSET | HAS_LENGTH | u64::from(fin), id, offset], data);
            }
            Self::Datagram(data) => with_bytes(&[DATAGRAM_WITH_LENGTH], data),
            Self::Close { code, reason } => with_bytes(&[APPLICATION_CLOSE, code], reason),
            Self::Abort { code, reason } => with_bytes(&[TRANSPORT_CLOSE, code, PADDING], reason),
            Self::Reset { id, code, size } => put(out, &[RESET_STREAM, id, code, size]),
            Self::Stop { id, code } => put(out, &[STOP_SENDING, id, code]),
            Self::MaxData(max) => put(out, &[MAX_DATA, max]),
            Self::MaxStreamData { id, max } => put(out, &[MAX_STREAM_DATA, id, max]),
            Self::MaxStreams(max) => put(out, &[MAX_STREAMS_BIDI, max]),
            Self::Ping(sequence) => put(out, &[QX_PING_REQUEST, sequence]),
            Self::Pong(sequence) => put(out, &[QX_PING_RESPONSE, sequence]),
            Self::Nothing => put(out, &[PADDING]),
        }
    }
}
