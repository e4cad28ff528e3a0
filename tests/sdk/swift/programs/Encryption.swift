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
    for client in [ann, bob, tablet] { try await client.close() }
}
