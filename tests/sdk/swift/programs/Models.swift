import Observation
import RoveIOS
import UIKit

extension SessionModel {
    var client: Client? { if case let .loggedIn(client) = state { client } else { nil } }
    var isLoggedOut: Bool { if case .loggedOut = state { true } else { false } }
    var failure: RoveError? { if case let .failed(error) = state { error } else { nil } }
}

/// Uses the screen models as the sample app does.
@MainActor
func models(server: String) async throws {
    let session = SessionModel(phone: RoveApp.open().phone)
    UIApplication.shared.standInEnterScreen()
    await session.run()
    expect(session.isLoggedOut, true)
    session.logIn(server: server, handle: "ann", password: "a wrong password")
    try await until { !session.isBusy }
    expect(session.error?.code, .unauthenticated)
    // The second tap is ignored.
    for _ in 0..<2 { session.signUp(server: server, handle: "ann", password: password) }
    try await until { !session.isBusy }
    expect(session.error, nil)
    let ann = session.client!

    let ben = try await signUp("ben", at: server)
    let list = ConversationListModel(client: ann)
    let listing = Task { await list.run() }
    try await until { list.isLoaded }
    list.createDirect(handle: "nobody")
    try await until { list.error?.code == .notFound }
    list.clearError()
    let (changes, changed) = AsyncStream.makeStream(of: Void.self)
    withObservationTracking { _ = list.items } onChange: { changed.finish() }
    let id = await withCheckedContinuation { created in list.createDirect(handle: "ben") { created.resume(returning: $0) } }
    for await _ in changes {}
    try await until { list.items.map(\.id) == [id] }

    let atBen = try await ben.createDirect(handle: "ann")
    try await write(as: ann, to: atBen)
    try await scroll(as: ann, with: atBen, list: list)
    try await read(as: ann, from: atBen)
    try await writeInTwoWindows(as: ann, to: atBen)
    for (query, found) in [("nobody", []), ("BE", [id])] {
        list.query = query
        try await until { list.items.map(\.id) == found }
    }

    // Another device logs this one out.
    try await ann.enableEncryption()
    let other = try await Client.logIn(server: server, handle: "ann", password: password, options: Options(store: "other.db"))
    for device in try await other.devices() where device.name == "iPhone" { try await other.revokeDevice(device: device.id) }
    try await until { session.isLoggedOut && !session.isBusy }
    await listing.value
    session.logIn(server: server, handle: "ben", password: password)
    try await until { !session.isBusy }
    expect(session.loss?.reason, LossReason.loggedOut)
    session.cancelLoss()
    session.logIn(server: server, handle: "ann", password: password)
    try await until { !session.isBusy }
    expect(try session.client?.handle(), "ann")
    session.logOut()
    try await until { !session.isBusy }
    expect(session.loss?.reason, LossReason.noCode)
    session.acceptLoss()
    try await until { session.isLoggedOut && !session.isBusy }
    expect(session.error, nil)
}

@MainActor
private func write(as ann: Client, to atBen: Conversation) async throws {
    let id = try atBen.id()
    let (timeline, composer) = (TimelineModel(client: ann, conversationId: id), ComposerModel(client: ann, conversationId: id))
    let following = Task { await timeline.run() }
    await composer.run()
    composer.text = " \n"
    expect(composer.canSend, false)
    for text in ["one", "two", "three "] {
        composer.text = text
        composer.send()
        expect(composer.text, "")
    }
    try await until { timeline.items.texts == ["one", "two", "three"] && timeline.items.last?.delivery == .posted }
    let (one, three) = (timeline.items.first { $0.text == "one" }!, timeline.items.last!)
    try await atBen.send(text: "four").posted()
    try await until { timeline.items.last?.text == "four" && timeline.title == "ben" }

    // Each side sees the other one type.
    try await until {
        try atBen.setTyping(typing: true)
        return timeline.typing == ["ben"]
    }
    try atBen.setTyping(typing: false)
    try await until { timeline.typing.isEmpty }
    composer.text = "a draft"
    try await until {
        composer.text = composer.text == "a draft" ? "a draf" : "a draft"
        return try await atBen.people().first { @Sendable _ in true }?.contains(where: \.isTyping) == true
    }
    composer.text = "a draft"

    // The draft outlives an edit and the model.
    composer.edit(one)
    expect(composer.text, "one")
    composer.text = "one!"
    composer.send()
    expect(composer.text, "a draft")
    try await until { timeline.items.texts.first == "one!" }
    let again = ComposerModel(client: ann, conversationId: id)
    await again.run()
    // The first model saves the draft after the edit is queued.
    try await until { again.text == "a draft" }

    // A failure keeps the text and the reply.
    let long = String(repeating: "x", count: 20_000)
    composer.reply(to: three)
    composer.text = long
    composer.send()
    try await until { composer.error?.code == .bodyTooLarge }
    expect(composer.text == long && composer.mode == .reply(three), true)
    composer.text = "five"
    composer.send()
    try await until { timeline.items.last?.text == "five" && composer.error == nil }
    expect(timeline.items.last?.replyTo, three.position)
    try await until { try await ann.conversation(id: id).draft().isEmpty }

    timeline.react(three, with: "👍")
    composer.reply(to: one)
    timeline.delete(one)
    try await until { composer.mode == .new }
    try await until { timeline.items.texts.first == "two" && timeline.items.contains { !$0.reactions.isEmpty } }
    following.cancel()
    await following.value
    expect(timeline.error, nil)
}

@MainActor
private func scroll(as ann: Client, with atBen: Conversation, list: ConversationListModel) async throws {
    // More than the first pages from the store and from the server.
    for number in 0..<150 { try await atBen.send(text: "\(number)") }
    try await until { list.items.first?.last?.text == "149" && list.items[0].unread > 0 }
    let timeline = TimelineModel(client: ann, conversationId: try atBen.id())
    let following = Task { await timeline.run() }
    try await until { timeline.items.last?.text == "149" }
    try await until {
        timeline.loadOlder()
        return !timeline.hasOlder && timeline.items.first?.kind == .created
    }
    expect(timeline.items.texts, ["two", "three", "four", "five"] + (0..<150).map(String.init))
    timeline.markRead()
    try await until { list.items[0].unread == 0 }
    following.cancel()
    await following.value
    expect(timeline.error, nil)
}

/// Of many unread messages, only those become read that were on a screen with the focus.
@MainActor
private func read(as ann: Client, from atBen: Conversation) async throws {
    for number in 201...350 { try await atBen.send(text: "\(number)") }
    let chat = try await ann.conversation(id: atBen.id())
    try await until { try chat.summary()?.unread == 150 }
    let timeline = TimelineModel(client: ann, conversationId: try atBen.id())
    func show(_ numbers: ClosedRange<Int>, hasFocus: Bool = true) async throws {
        try await until { Set(timeline.items.texts).isSuperset(of: numbers.map(String.init)) }
        timeline.setVisible(timeline.items.filter { numbers.contains(Int($0.text) ?? 0) }, hasFocus: hasFocus)
        await Task.yield()
    }
    timeline.showUnread()
    let following = Task { await timeline.run() }
    try await show(201...220, hasFocus: false)
    try await show(201...210)
    try await until { try chat.summary()?.unread == 140 }
    timeline.showNewest()
    try await show(341...350)
    try await until { timeline.hasUnseen }
    expect(try chat.summary()?.unread, 140)
    timeline.showUnread()
    try await until { timeline.items.first { $0.id == timeline.firstUnread }?.text == "211" }
    try await show(211...220)
    try await until { try chat.summary()?.unread == 130 && !timeline.hasUnseen }
    following.cancel()
    await following.value
    expect(timeline.error, nil)
}

/// A second window gets the reply and the edit of the first, and a sent draft leaves both.
@MainActor
private func writeInTwoWindows(as ann: Client, to atBen: Conversation) async throws {
    let id = try atBen.id()
    let chat = try await ann.conversation(id: id)
    try await chat.send(text: "mine").posted()
    let mine = try await chat.items().last!
    let (one, other) = (ComposerModel(client: ann, conversationId: id), ComposerModel(client: ann, conversationId: id))
    await one.run()
    one.text = "an answer"
    one.reply(to: mine)
    one.edit(mine)
    one.text = "mine, edited"
    await other.run()
    try await until { other.text == "mine, edited" }
    other.send()
    try await until { [one, other].allSatisfy { $0.text == "an answer" && $0.mode != .new } }
    other.send()
    try await until { one.text.isEmpty && one.mode == .new }
    try await until { try await atBen.items().texts.suffix(2) == ["mine, edited", "an answer"] }
    expect(try await atBen.items().last?.replyTo, mine.position)
}
