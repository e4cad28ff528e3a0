import Foundation

extension RoveError: LocalizedError {
    /// The error code of the protocol.
    public var code: ErrorCode { parts.code }

    /// A description in English, for developers and logs.
    public var reason: String { parts.reason }

    /// The state of the device that caused the error, if the user can change it: a locked key
    /// chain, a full disk or a missing permission.
    public var obstacle: Obstacle? { obstacleOf(error: self) }

    /// The reason why the call did not reach the server, if it is known.
    public var outage: Outage? { outageOf(error: self) }

    /// What the call would have to accept, if the error is `needsConsent`.
    public var risk: Risk? {
        if case let .needsConsent(_, _, risk) = self { risk } else { nil }
    }

    public var errorDescription: String? { reason }

    private var parts: (code: ErrorCode, reason: String) {
        switch self {
        case let .offline(code, reason, _, _), let .refused(code, reason, _, _), let .storeFailed(code, reason, _),
            let .loggedOut(code, reason), let .invalidInput(code, reason), let .notFound(code, reason),
            let .storeBusy(code, reason), let .closed(code, reason), let .internal(code, reason),
            let .needsConsent(code, reason, _):
            (code, reason)
        }
    }
}
