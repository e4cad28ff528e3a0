// The login of a backend's user.

package chat.rove

/**
 * Returns the client of one of your backend's users. Call it at each start.
 *
 * If the user is logged in on this device, the call needs no token and no network. Otherwise it
 * calls [fetchToken], and once more if the server refuses the token. The token of another user
 * fails with [RoveException.InvalidInput].
 *
 * Each user has a store of its own beside [Options.store]. Calls for a user whose client is open
 * share that client, so one `shutdown` closes it for all.
 */
suspend fun Client.Companion.logInAsUser(
    server: String,
    userId: String,
    options: Options,
    fetchToken: suspend () -> String,
): Client = withTokens(fetchToken) { openAsUser(server, userId, it, options) }

/**
 * Like `Client.logInAsUser`. The phone closes the client of another user, and ends that user's push
 * notifications. From then on, also after a restart, it uses the store of this user.
 */
suspend fun Phone.logInAsUser(server: String, userId: String, fetchToken: suspend () -> String): Client =
    withTokens(fetchToken) { openAsUser(server, userId, it) }

private suspend fun withTokens(fetchToken: suspend () -> String, open: suspend (String?) -> Client): Client {
    try {
        return open(null)
    } catch (_: RoveException.LoggedOut) {
        // The user has to log in.
    }
    val token = fetchToken()
    try {
        return open(token)
    } catch (error: RoveException.Refused) {
        if (error.code != ErrorCode.UNAUTHENTICATED && error.code != ErrorCode.REVOKED) throw error
    }
    return open(fetchToken())
}
