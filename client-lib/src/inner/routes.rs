//! The system's reports of changed routes. The client reads only that there was a report.

pub(super) use system::RouteListener;

#[cfg(target_os = "linux")]
mod system {
    use std::io;

    use netlink_sys::protocols::NETLINK_ROUTE;
    use netlink_sys::{AsyncSocket as _, AsyncSocketExt as _, SocketAddr, TokioSocket};

    /// The multicast groups of `linux/rtnetlink.h`.
    const RTMGRP_IPV4_ROUTE: u32 = 0x40;
    const RTMGRP_IPV6_ROUTE: u32 = 0x400;

    pub(crate) struct RouteListener(TokioSocket);

    impl RouteListener {
        pub(crate) fn new() -> io::Result<Self> {
            let mut socket = TokioSocket::new(NETLINK_ROUTE)?;
            socket.socket_mut().bind(&SocketAddr::new(0, RTMGRP_IPV4_ROUTE | RTMGRP_IPV6_ROUTE))?;
            Ok(Self(socket))
        }

        pub(crate) async fn listen(&mut self) -> io::Result<()> {
            self.0.recv_from_full().await.map(drop)
        }
    }
}

#[cfg(any(target_os = "macos", windows))]
mod system {
    pub(crate) use route_manager::AsyncRouteListener as RouteListener;
}

/// Phones do not let a library listen.
#[cfg(not(any(target_os = "linux", target_os = "macos", windows)))]
mod system {
    use std::io;

    pub(crate) struct RouteListener(std::future::Pending<io::Result<()>>);

    impl RouteListener {
        #[allow(clippy::unnecessary_wraps, reason = "the signature is that of the other systems")]
        pub(crate) fn new() -> io::Result<Self> {
            Ok(Self(std::future::pending()))
        }

        pub(crate) async fn listen(&mut self) -> io::Result<()> {
            (&mut self.0).await
        }
    }
}
