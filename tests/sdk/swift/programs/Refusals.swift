import BackgroundTasks
import RoveIOS
import Security
import UIKit
import UserNotifications

extension SessionModel {
    /// Starts an action, and waits for its end.
    func perform(_ action: (SessionModel) -> Void) async throws {
        try await until { !isBusy }
        action(self)
        try await until { !isBusy }
    }
}

/// Runs the first app of the guide, which has no entitlements, on a system that refuses much.
@MainActor
func refusals(server: String, token: String) async throws {
    let rove = RoveApp.open(appGroup: NotificationService().appGroup)
    let session = SessionModel(phone: rove.phone)
    UIApplication.shared.standInEnterScreen()
    try await session.perform { $0.signUp(server: server, handle: "ann", password: password) }
    expect(session.error, nil)
    try await refuseNotifications(of: rove, token: token)
    try await refuseBackground(of: rove.phone, server: server)

    let other = try await Client.logIn(server: server, handle: "ann", password: password, options: Options(store: "other.db"))
    try await session.perform { $0.logOut() }
    expect(session.error, nil)
    expect(session.isLoggedOut, true)
    expect(try await other.devices().count, 1)
    try await refuseKeychain(of: session, server: server)
}

@MainActor
private func refuseNotifications(of rove: RoveApp, token: String) async throws {
    let app = UIApplication.shared
    let center = UNUserNotificationCenter.current()
    app.delegate = RoveAppDelegate()
    center.standIn.userAllows = false
    do {
        try await rove.requestNotifications()
        fail("the user has denied notifications")
    } catch let error as NotificationsDenied {
        expect(error.obstacle, .noPermission)
    }
    // The user allows them in the Settings app, but APNs refuses.
    center.standIn.status = .authorized
    app.standInEnterScreen()
    try await until { rove.pushTokenFailure != nil }
    app.standInToken = Data(hex: token)
    app.standInEnterScreen()
    try await until { rove.pushTokenFailure == nil && rove.phone.pushFailure()?.contains("App Groups") == true }
}

/// Without time and without tasks, a message waits for the next use of the app.
@MainActor
private func refuseBackground(of phone: Phone, server: String) async throws {
    let app = UIApplication.shared
    let ben = try await signUp("ben", at: server)
    let chat = try await phone.client()!.createDirect(handle: "ben")
    let atBen = try await ben.createDirect(handle: "ann")
    app.standInRefusesTime = true
    for refusal in [BGTaskScheduler.Error.Code.unavailable, .notPermitted] {
        BGTaskScheduler.shared.standInRefusal = refusal
        try await chat.send(text: "\(refusal)")
        app.standInLeaveScreen()
        try await until { try openFiles().isEmpty }
        expect(BGTaskScheduler.shared.standInRequests, [])
        app.standInEnterScreen()
        try await until { try await atBen.items().texts.last == "\(refusal)" }
    }
    app.standInRefusesTime = false
}

/// A key chain that fails neither loses a login, nor keeps the user logged in.
@MainActor
private func refuseKeychain(of session: SessionModel, server: String) async throws {
    let broken = [errSecMissingEntitlement, errSecMissingEntitlement]
    for isStoreOpen in [true, false] {
        try await session.perform { $0.logIn(server: server, handle: "ann", password: password) }
        if !isStoreOpen {
            standInKeychain { $0.device = .beforeFirstUnlock }
            try await session.client!.close()
            try await until { session.failure?.obstacle == .secretsLocked }
            standInKeychain { $0.device = .unlocked }
            try await session.perform { $0.open() }
            expect(try session.client?.handle(), "ann")
        }
        standInKeychain { $0.failure = broken }
        if !isStoreOpen {
            try await session.client!.close()
            try await until { session.failure != nil }
        }
        try await session.perform { $0.logOut() }
        expect(session.error, nil)
        standInKeychain { $0.failure = nil }
        try await session.perform { $0.open() }
        expect(session.isLoggedOut, true)
    }
}
