package chat.rove

import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.withContext

/** Calls `block` and then shuts the client down, also after an exception. */
suspend inline fun <T> Client.use(block: (Client) -> T): T =
    try {
        block(this)
    } finally {
        withContext(NonCancellable) { shutdown() }
    }

/** The error code of the protocol. */
val RoveException.code: ErrorCode
    get() = when (this) {
        is RoveException.Offline -> code
        is RoveException.LoggedOut -> code
        is RoveException.Refused -> code
        is RoveException.InvalidInput -> code
        is RoveException.NotFound -> code
        is RoveException.StoreBusy -> code
        is RoveException.StoreFailed -> code
        is RoveException.Closed -> code
        is RoveException.Internal -> code
        is RoveException.NeedsConsent -> code
    }

/** A description in English, for developers. */
val RoveException.reason: String
    get() = when (this) {
        is RoveException.Offline -> reason
        is RoveException.LoggedOut -> reason
        is RoveException.Refused -> reason
        is RoveException.InvalidInput -> reason
        is RoveException.NotFound -> reason
        is RoveException.StoreBusy -> reason
        is RoveException.StoreFailed -> reason
        is RoveException.Closed -> reason
        is RoveException.Internal -> reason
        is RoveException.NeedsConsent -> reason
    }
