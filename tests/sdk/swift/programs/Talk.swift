import Rove

/// One side of a conversation, like `talk.py`. Arguments: `STORE HANDLE PEER COUNT`
func talk(server: String, _ arguments: [String]) async throws {
    let (handle, peer, count) = (arguments[1], arguments[2], Int(arguments[3])!)
    let client = try await Client.signUp(server: server, handle: handle, password: password, options: Options(store: arguments[0]))
    try await until { try await !client.findAccounts(handles: [peer]).isEmpty }
    let chat = try await client.createDirect(handle: peer)
    let timeline = try await chat.timeline()
    let sending = Task {
        for number in 0..<count {
            try await chat.sendData(text: "\(handle) \(number)", dataType: "n", data: "\(number)").posted()
            say("sent \(number + 1)")
        }
    }
    for try await items in timeline where items.texts.count >= 2 * count && items.allSatisfy({ $0.delivery == .posted }) {
        try await sending.value
        expect(items.last(where: \.isMine)?.data, "\(count - 1)")
        try await chat.markRead(item: items.last!.id)
        for try await totals in try client.totalUnread() where totals[0].messages == 0 { break }
        say("\(items.texts)")
        break
    }
    try await client.close()
}
