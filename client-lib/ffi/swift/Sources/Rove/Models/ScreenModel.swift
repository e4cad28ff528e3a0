import Observation

/// The state of one part of a screen, for SwiftUI. Creating a model has no effect, so it may be the
/// initial value of a `@State`. Call its `run` in the view's `task`.
///
/// Actions return at once and never throw. They complete even if the user leaves the screen.
@available(iOS 17, macOS 14, *)
@MainActor @Observable
public class ScreenModel {
    /// The error of the last action that has failed.
    public private(set) var error: RoveError?

    @ObservationIgnored private var withConsent: (@MainActor () -> Void)?

    init() {}

    /// Removes `error`, after the app has shown it.
    public func clearError() {
        error = nil
        withConsent = nil
    }

    /// Repeats the action that has failed with `needsConsent`, and accepts its risk. Call it if the
    /// user agrees to the `reason` of that `error`.
    public func acceptRisk() {
        guard let again = withConsent else { return }
        clearError()
        again()
    }

    /// Runs `call`. If it needs consent, `acceptRisk` calls `again`.
    func asking(again: @escaping @MainActor (Risk) -> Void, _ call: @MainActor () async throws -> Void) async throws {
        do {
            try await call()
        } catch let error as RoveError {
            if let risk = error.risk { withConsent = { again(risk) } }
            throw error
        }
    }

    /// Runs `work` and keeps its error.
    func attempt(_ work: @MainActor () async throws -> Void) async {
        do {
            try await work()
        } catch is CancellationError {
            // The screen has disappeared.
        } catch {
            self.error = RoveError(error)
        }
    }

    /// Starts an action.
    func act(_ work: @escaping @MainActor @Sendable () async throws -> Void) {
        Task { await attempt(work) }
    }
}

extension Client {
    /// Returns a feed that reports each change of one conversation, wherever it is in the list.
    func changes(of id: String) throws -> ConversationFeed {
        try findConversations(text: "", filter: .anyStanding, ids: [id])
    }
}

extension RoveError {
    /// Converts the error of a call. Only a panic of the library has another type.
    init(_ error: any Error) {
        self = error as? RoveError ?? .internal(code: .internal, reason: "\(error)")
    }
}
