import RoveIOS
import UIKit

private actor Tokens {
    private var left: [String]

    init(_ tokens: [String]) { left = tokens }

    func next() -> String { left.removeFirst() }
}

private struct BackendIsDown: Error {}

/// Logs in as a backend's user, and stops a streamed message.
@MainActor
func users(server: String, ofAgent: String, ofRia: String) async throws {
    let tokens = Tokens([ofAgent, "rove_token_stale", ofRia])
    do {
        _ = try await Client.logInAsUser(server: server, userId: "ria", options: Options(store: "chat.db")) {
            await tokens.next()
        }
        fail("the token of another user was accepted")
    } catch RoveError.invalidInput {}

    let session = SessionModel(phone: RoveApp.open().phone)
    UIApplication.shared.standInEnterScreen()
    session.logInAsUser(server: server, userId: "ria") { await tokens.next() }
    try await until { session.client != nil }
    let ria = session.client!
    expect(try ria.userId(), "ria")

    let timeline = TimelineModel(client: ria, conversationId: try await ria.conversationByKey(key: "order-1").id())
    let running = Task { await timeline.run() }
    try await until { timeline.streamed.map(\.text) == ["Your parcel"] }
    timeline.stop(timeline.streamed[0])
    try await until { timeline.streamed.isEmpty && timeline.items.texts == ["Your parcel is late"] }
    running.cancel()

    session.logInAsUser(server: server, userId: "agent") { throw BackendIsDown() }
    expect(session.client == nil, true)
    try await until { session.failure != nil }
    session.logInAsUser(server: server, userId: "ria") { throw BackendIsDown() }
    try await until { try session.client?.userId() == "ria" }
}
