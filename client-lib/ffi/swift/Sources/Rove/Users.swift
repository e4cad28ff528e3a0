// The login of a backend's user.

extension Client {
    /// Returns the client of one of your backend's users. Call it at each start.
    ///
    /// If the user is logged in on this device, the call needs no token and no network. Otherwise
    /// it calls `fetchToken`, and once more if the server refuses the token. The token of another
    /// user fails with `RoveError.invalidInput`.
    ///
    /// Each user has a store of its own beside `options.store`. Calls for a user whose client is
    /// open share that client, so one `close` closes it for all.
    public static func logInAsUser(
        server: String, userId: String, options: Options, fetchToken: @Sendable () async throws -> String
    ) async throws -> Client {
        try await withTokens(fetchToken) {
            try await openAsUser(server: server, userId: userId, token: $0, options: options)
        }
    }
}

extension Phone {
    /// Like `Client.logInAsUser`. The phone closes the client of another user, and ends that user's
    /// push notifications. From then on, also after a restart, it uses the store of this user.
    public func logInAsUser(
        server: String, userId: String, fetchToken: @Sendable () async throws -> String
    ) async throws -> Client {
        try await withTokens(fetchToken) { try await openAsUser(server: server, userId: userId, token: $0) }
    }
}

private func withTokens(
    _ fetchToken: @Sendable () async throws -> String, open: (String?) async throws -> Client
) async throws -> Client {
    do {
        return try await open(nil)
    } catch RoveError.loggedOut {
        // The user has to log in.
    }
    let token = try await fetchToken()
    do {
        return try await open(token)
    } catch let error as RoveError where error.code == .unauthenticated || error.code == .revoked {
        return try await open(fetchToken())
    }
}
