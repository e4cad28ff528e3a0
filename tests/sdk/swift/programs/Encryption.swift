import Rove

/// Uses an encrypted group, with and without keys.
@MainActor
func encryption(server: String) async throws {
    let (ann, bob) = (try await signUp("ann", at: server), try await signUp("bob", at: server))
    for client in [ann, bob] { try await client.enableEncryption() }
    let group = try await ann.createEncryptedGroup(title: "Plans", members: [bob.account()])
    _ = try await group.send(text: "secret").posted()
    expect(try group.summary()?.isEncrypted, true)
    let atBob = try await bob.conversation(id: group.id())
    try await until { try await atBob.items().texts == ["secret"] }

    let options = Options(store: "tablet.db")
    let tablet = try await Client.logIn(server: server, handle: "bob", password: password, options: options)
    expect(try await tablet.encryptionStatus(), .needsLink)
    let closed = try await tablet.conversation(id: group.id())
    let kinds: [EncryptionNoticeKind?] = [.notOpened, .beforeDevice]
    try await until { try await closed.items().contains { kinds.contains($0.notice?.kind) } }
    expect(try await closed.items().texts, [])

    // Bob has verified Ann. She adds Eve, and his post waits for his answer.
    let eve = try await signUp("eve", at: server)
    try await eve.enableEncryption()
    try await bob.askAboutReaders(asks: true)
    try await bob.verifyIdentity(account: ann.account(), digits: ann.safetyNumber(account: bob.account()).digits)
    let (model, reader) = (TimelineModel(client: bob, conversationId: try group.id()), try eve.account())
    let running = Task { await model.run() }
    try await group.changeMembers(changes: [Member(account: reader, role: .member)])
    let held = try await atBob.send(text: "held")
    try await until { model.readers?.unaccepted == [reader] }
    model.acceptReaders([reader])
    _ = try await held.posted()
    try await until { model.readers?.unaccepted == [] && model.items.contains { $0.notice?.isWarning == true } }
    expect(model.items.filter(\.isEncrypted).texts, ["secret", "held"])
    running.cancel()
    await running.value
    for client in [ann, bob, eve, tablet] { try await client.close() }
}
