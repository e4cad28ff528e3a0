//! The functions of `axum::routing`, with one type for all handlers. Join two methods of a path
//! with `merge`.
//!
//! axum wraps each handler in many generic types. For each of them, the compiler would prove again
//! that the handler's whole future is `Send`.

use std::sync::Arc;

use axum::extract::Request;
use axum::handler::Handler;
use axum::response::Response;
use axum::routing::{MethodFilter, MethodRouter, on};
use futures::future::BoxFuture;

type ResponseFuture = BoxFuture<'static, Response>;

#[derive(Clone)]
struct ErasedHandler<S>(Arc<dyn Fn(Request, S) -> ResponseFuture + Send + Sync>);

impl<S: Clone + 'static> Handler<(), S> for ErasedHandler<S> {
    type Future = ResponseFuture;

    fn call(self, request: Request, state: S) -> ResponseFuture {
        self.0(request, state)
    }
}

macro_rules! methods {
    ($($name:ident: $filter:ident),*) => {$(
        pub(crate) fn $name<T, S: Clone + Send + Sync + 'static>(
            handler: impl Handler<T, S, Future = ResponseFuture>,
        ) -> MethodRouter<S> {
            let call = move |request, state| handler.clone().call(request, state);
            on(MethodFilter::$filter, ErasedHandler(Arc::new(call)))
        }
    )*};
}

methods!(delete: DELETE, get: GET, head: HEAD, patch: PATCH, post: POST, put: PUT);
