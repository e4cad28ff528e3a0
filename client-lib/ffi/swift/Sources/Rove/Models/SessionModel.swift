import Observation

/// Tells an app whether to show the log-in screen or the conversations.
@available(iOS 17, macOS 14, *)
@MainActor @Observable
public final class SessionModel: ScreenModel {
    public enum State: Sendable {
        /// The store is being opened. This needs no network.
        case opening
        /// The device has no account, or another device has logged it out.
        case loggedOut
        case loggedIn(Client)
        /// The client cannot work now; see the error's `obstacle`. `open` tries again.
        case failed(RoveError)
    }

    public private(set) var state = State.opening
    /// True during an action. Other actions are ignored meanwhile, such as a second tap.
    public private(set) var isBusy = false
    /// The data that only this device has, and that a log-out or another account's log-in deletes.
    /// The action waits for `acceptLoss` or `cancelLoss`.
    public private(set) var loss: Loss?
    /// Why the client does not reach its server. The user stays logged in, and messages wait.
    public private(set) var outage: Outage?

    private let phone: Phone
    @ObservationIgnored private var watching: Task<Void, Never>?
    @ObservationIgnored private var waiting: (@MainActor @Sendable () async throws -> Void)?

    /// The last call of `logInAsUser`, until a logout. No other account is shown meanwhile.
    @ObservationIgnored private var user: (id: String, logIn: @Sendable () async throws -> Client)?

    public init(phone: Phone) {
        self.phone = phone
    }

    /// Opens the store, and returns when that is done.
    public func run() async {
        await change {}?.value
    }

    /// Opens the store again after `failed`.
    public func open() {
        change {}
    }

    /// Shows one of your backend's users, like `Phone.logInAsUser`. Call it instead of `run`, and
    /// whenever the app's user changes. After `failed`, `open` tries again.
    public func logInAsUser(server: String, userId: String, fetchToken: @escaping @Sendable () async throws -> String) {
        let token: @Sendable () async throws -> String = {
            do {
                return try await fetchToken()
            } catch {
                let reason = "the app could not fetch a token: \(error)"
                throw error as? RoveError ?? .offline(code: .unavailable, reason: reason, outage: nil, obstacle: nil)
            }
        }
        if user?.id != userId { state = .opening }
        user = (userId, { [phone] in try await phone.logInAsUser(server: server, userId: userId, fetchToken: token) })
        open()
    }

    public func logIn(server: String, handle: String, password: String) {
        change {
            if try await self.logsInAgain(server, handle, password: password) { return }
            try await self.replace { _ = try await self.phone.logIn(server: server, handle: handle, password: password) }
        }
    }

    public func signUp(server: String, handle: String, password: String, invitation: String? = nil) {
        change {
            try await self.replace {
                _ = try await self.phone.signUp(server: server, handle: handle, password: password, invitation: invitation)
            }
        }
    }

    public func logInWithIdToken(server: String, idToken: String, handle: String? = nil) {
        change {
            if try await self.logsInAgain(server, handle ?? "", idToken: idToken) { return }
            try await self.replace { _ = try await self.phone.logInWithIdToken(server: server, idToken: idToken, handle: handle) }
        }
    }

    /// Logs this device out and empties the store, also after another device has logged it out.
    /// It sets `loss` and waits if that would lose something.
    public func logOut() {
        change {
            try await self.ask(agreed: { try await self.leave(.historyLoss) }, { try await self.leave(nil) })
        }
    }

    private func leave(_ accept: Risk?) async throws {
        let before = user
        user = nil
        do {
            try await asking(again: { risk in self.change { try await self.leave(risk) } }) {
                _ = try await self.phone.logOut(accept: accept)
            }
        } catch let error as RoveError where error.risk != nil {
            user = user ?? before
            throw error
        }
    }

    /// Deletes the account, logs all its devices out, and empties the store. Ask the user first. An
    /// account without a password needs a new ID token. A wrong proof fails with `forbidden`.
    /// Unsaved encrypted messages need `acceptRisk`.
    public func deleteAccount(password: String? = nil, idToken: String? = nil) {
        delete(password, idToken, accept: nil)
    }

    private func delete(_ password: String?, _ idToken: String?, accept: Risk?) {
        change {
            try await self.asking(again: { self.delete(password, idToken, accept: $0) }) {
                _ = try await self.phone.client()?.deleteAccount(password: password, idToken: idToken, accept: accept)
            }
            self.user = nil
            // Forgets the secret for push notifications.
            _ = try? await self.phone.logOut()
        }
    }

    /// Carries out the action that waits.
    public func acceptLoss() {
        if let waiting { change(waiting) }
    }

    /// Drops the action that waits.
    public func cancelLoss() {
        waiting = nil
        loss = nil
    }

    /// Returns whether it has logged in without emptying the store.
    private func logsInAgain(_ server: String, _ handle: String, password: String? = nil, idToken: String? = nil) async throws -> Bool {
        do {
            _ = try await phone.logInAgain(server: server, handle: handle, password: password, idToken: idToken)
            return true
        } catch let error as RoveError where error.code == .forbidden {
            return false
        }
    }

    /// Enters another account than that of the store. It asks first if that loses something.
    private func replace(_ enter: @escaping @MainActor @Sendable () async throws -> Void) async throws {
        let agreed: @MainActor @Sendable () async throws -> Void = {
            do {
                try await enter()
            } catch let error as RoveError where error.risk != nil {
                _ = try await self.phone.logOut(accept: error.risk)
                try await enter()
            }
        }
        try await ask(agreed: agreed, agreed)
    }

    /// Runs `action` if nothing is lost. Otherwise `agreed` waits for the user.
    private func ask(
        agreed: @escaping @MainActor @Sendable () async throws -> Void, _ action: @MainActor @Sendable () async throws -> Void
    ) async throws {
        let lost = try await phone.prepareLogOut()
        if lost.isEmpty { return try await action() }
        waiting = agreed
        loss = lost
    }

    /// Runs an action, and then shows the state of the phone.
    @discardableResult
    private func change(_ work: @escaping @MainActor @Sendable () async throws -> Void) -> Task<Void, Never>? {
        guard !isBusy else { return nil }
        isBusy = true
        cancelLoss()
        clearError()
        watching?.cancel()
        return Task {
            await attempt(work)
            await showCurrent()
            isBusy = false
        }
    }

    /// Shows the client of the phone, or that of `user`, who may change during the login.
    private func showCurrent() async {
        let wanted = user
        do {
            let client: Client?
            if let wanted { client = try await wanted.logIn() } else { client = try await phone.client() }
            if wanted?.id == user?.id { return show(client) }
        } catch {
            if wanted?.id == user?.id { return state = .failed(RoveError(error)) }
        }
        await showCurrent()
    }

    private func show(_ client: Client?) {
        outage = nil
        guard let client else { return state = .loggedOut }
        state = .loggedIn(client)
        watching = Task { [weak self] in
            // The states end when the device is revoked, or the account is deleted.
            for await connection in client.states where !Task.isCancelled { self?.outage = connection.outage }
            if !Task.isCancelled { self?.open() }
        }
    }
}
